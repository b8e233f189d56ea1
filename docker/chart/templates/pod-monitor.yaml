{{- if .Values.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "highwater.metadata" (dict "root" . "labels" .Values.podMonitor.labels) | nindent 2 }}
spec:
  # Gives the job "highwater", which the alert NodeDown looks for.
  jobLabel: app.kubernetes.io/name
  # With the namespace, this tells the alerts and the dashboard which nodes are one cluster.
  podTargetLabels: [app.kubernetes.io/instance]
  selector:
    matchLabels: {{- include "highwater.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - {{ dict "port" "http" "scheme" (include "highwater.scheme" .) | merge (deepCopy (.Values.podMonitor.endpoint | default dict)) | toJson }}
{{- end }}
