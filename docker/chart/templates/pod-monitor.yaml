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
    {{- $given := deepCopy (.Values.podMonitor.endpoint | default dict) }}
    {{- $endpoint := dict "port" "http" "scheme" (include "highwater.scheme" .) }}
    {{- $login := include "highwater.httpLogin" . }}
    {{- /* The operator rejects an endpoint with two logins. */}}
    {{- if and $login (not (pick $given "authorization" "basicAuth" "bearerTokenSecret" "oauth2")) }}
      {{- $_ := set $endpoint "authorization" (dict "type" "Bearer" "credentials" (dict "name" $login "key" "token")) }}
    {{- end }}
    - {{ merge $given $endpoint | toJson }}
{{- end }}
