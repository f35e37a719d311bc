apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "cadastre.name" . }}
  labels: {{- include "cadastre.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "cadastre.selector" . | nindent 6 }}
