{{- if .Values.zookeeper.enabled }}
{{- $name := print (include "quorate.name" .) "-zookeeper" }}
{{- $labels := include "quorate.labels" (list . "zookeeper") }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  selector: {{ $labels }}
  ports:
    - { name: client, port: 2181 }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  replicas: 1
  # Two standalone servers behind one Service would disagree.
  strategy: { type: Recreate }
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      {{- include "quorate.podSettings" . | nindent 6 }}
      containers:
        - name: zookeeper
          image: {{ quote .Values.zookeeper.image }}
          {{- include "quorate.containerSecurity" . | nindent 10 }}
          command:
            - sh
            - -ec
            - |
              printf '%s\n' clientPort=2181 tickTime=2000 dataDir=/data admin.enableServer=false \
                autopurge.purgeInterval=24 >/tmp/zoo.cfg
              exec zkServer.sh start-foreground /tmp/zoo.cfg
          env:
            - { name: ZK_SERVER_HEAP, value: "256" }
          readinessProbe:
            tcpSocket: { port: 2181 }
          resources:
            requests: { cpu: 50m, memory: 512Mi }
            limits: { memory: 512Mi }
          {{- $folders := list "data" "logs" "tmp" }}
          volumeMounts:
            {{- range $folders }}
            - { name: {{ . }}, mountPath: /{{ . }} }
            {{- end }}
      volumes:
        {{- range $folders }}
        - { name: {{ . }}, emptyDir: {} }
        {{- end }}
{{- end }}
