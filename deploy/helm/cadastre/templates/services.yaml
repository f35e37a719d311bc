{{- $name := include "cadastre.name" . -}}
# Gives each pod its DNS name. A server is ready only when it has reached the others, so the names
# must resolve before that.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  labels: {{- include "cadastre.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "cadastre.selector" . | nindent 4 }}
  ports:
    - {name: grpc, port: 7400, targetPort: grpc}
    - {name: peer, port: 7401, targetPort: peer}
    - {name: http, port: 7402, targetPort: http}
---
# A client's first endpoint. It then learns the pods' names, and talks to them directly.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "cadastre.labels" . | nindent 4 }}
spec:
  selector: {{- include "cadastre.selector" . | nindent 4 }}
  ports:
    - {name: grpc, port: 7400, targetPort: grpc}
