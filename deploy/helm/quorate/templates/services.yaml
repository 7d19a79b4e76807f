{{- $name := include "quorate.name" . }}
{{- $nodes := include "quorate.labels" (list . "node") }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ include "quorate.labels" (list . "client") }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector: {{ $nodes }}
  ports:
    - { name: client, port: 9090 }
---
# Stable pod names. Nodes must find each other before any of them can become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  labels: {{ include "quorate.labels" (list . "peers") }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ $nodes }}
  ports:
    - { name: client, port: 9090 }
    - { name: peer, port: 19090 }
---
# Addresses of the ready pods, for joining nodes and for gRPC client-side load balancing.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-ready
  labels: {{ include "quorate.labels" (list . "ready") }}
spec:
  clusterIP: None
  selector: {{ $nodes }}
  ports:
    - { name: client, port: 9090 }
    - { name: peer, port: 19090 }
