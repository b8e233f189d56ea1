{{- $account := .Values.serviceAccount | default dict }}
{{- if $account.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "highwater.metadata" (dict "root" . "name" $account.name "annotations" $account.annotations) | nindent 2 }}
{{- else if $account.annotations }}
  {{- fail "serviceAccount.annotations needs serviceAccount.create" }}
{{- end }}
