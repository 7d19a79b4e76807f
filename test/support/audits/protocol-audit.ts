import type { Disk } from '../../../src/server/node/disk.ts';
import type { Engine } from '../../../src/server/node/engine.ts';
import type { SimulatedHost } from '../simulated-time.ts';
import { AuditedCluster } from './audited-cluster.ts';
import { AuditedNode } from './audited-node.ts';
import { ExportAudit } from './export-audit.ts';
import { GcAudit } from './gc-audit.ts';
import { HintAudit } from './hint-audit.ts';
import { PaxosAudit } from './paxos-audit.ts';
import { RingAudit } from './ring-audit.ts';
import { TransactionAudit } from './transaction-audit.ts';
import { TtlAudit } from './ttl-audit.ts';
import { ViewAudit } from './view-audit.ts';
import { WatchAudit } from './watch-audit.ts';

/**
 * Checks the premises of each protocol on the nodes of a simulated cluster. A defect breaks a premise
 * far more often than it gives a caller a wrong result.
 */
export class ProtocolAudit {
  readonly cluster = new AuditedCluster();
  readonly watches = new WatchAudit(this.cluster);
  readonly #audits: readonly { observe(node: AuditedNode): void }[];

  constructor() {
    const { cluster } = this;
    const transactions = new TransactionAudit(cluster);
    const paxos = new PaxosAudit(cluster, transactions);
    const ring = new RingAudit(cluster, paxos);
    this.#audits = [
      transactions,
      paxos,
      ring,
      new GcAudit(cluster, ring),
      new HintAudit(cluster),
      new TtlAudit(),
      this.watches,
      new ViewAudit(),
      new ExportAudit(cluster, transactions),
    ];
  }

  /** Call for each new engine, before it starts. */
  observe(engine: Engine, host: SimulatedHost, disk: Disk): void {
    const node = new AuditedNode(this.cluster, engine, host, disk);
    for (const audit of this.#audits) audit.observe(node);
  }
}
