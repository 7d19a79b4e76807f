# Alerts for the daily backup in ../systemd. Add this file to rule_files, and scrape node_exporter on
# the backup machine with --collector.textfile.directory=/var/cache/quorate-backup.
groups:
  - name: quorate-backup
    rules:
      - alert: QuorateBackupOverdue
        expr: time() - quorate_backup_last_success_timestamp_seconds > 26 * 3600
        labels:
          severity: warning
        annotations:
          summary: No backup has succeeded on {{ $labels.instance }} for 26 hours.
          description: Run journalctl -u quorate-backup on that machine to find the cause.
      - alert: QuorateBackupMissing
        expr: absent(quorate_backup_last_success_timestamp_seconds)
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: No machine reports a successful backup.
          description: Check quorate-backup.timer and the textfile collector of node_exporter.
