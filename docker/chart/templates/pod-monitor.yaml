{{- if .Values.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- include "highwater.labels" . | fromYaml | merge (deepCopy (.Values.podMonitor.labels | default dict)) | toYaml | nindent 4 }}
spec:
  # Gives the job "highwater", which the alert NodeDown looks for.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "highwater.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - {{ dict "port" "http" "scheme" (include "highwater.scheme" .) | merge (deepCopy (.Values.podMonitor.endpoint | default dict)) | toJson }}
{{- end }}
