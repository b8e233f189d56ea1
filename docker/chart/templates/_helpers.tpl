{{- define "highwater.replicas" -}}
{{- $replicas := .Values.replicaCount | default .Values.replicas | int }}
{{- if not (has (int .Values.replicas) (list 3 $replicas)) }}{{ fail "replicas and replicaCount are two names for the same value, so set only one of them" }}{{ end }}
{{- if eq $replicas 2 }}{{ fail "replicas: 2 is not supported, because a quorum of two controllers cannot survive the failure of either one. Use 1, or at least 3." }}{{ end }}
{{- $replicas }}
{{- end }}

{{/* How many of the first brokers are also controllers. */}}
{{- define "highwater.voters" -}}
{{ min 3 (include "highwater.replicas" .) }}
{{- end }}

{{/* That of the HTTP port. */}}
{{- define "highwater.scheme" -}}
{{ get (.Values.config | default dict) "http.listeners" | toString | hasPrefix "https:" | ternary "https" "http" }}
{{- end }}
