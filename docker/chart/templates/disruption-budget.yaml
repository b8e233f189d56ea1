{{- if dig "create" true (.Values.pdb | default dict) }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "highwater.metadata" (dict "root" .) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "highwater.selector" . | nindent 6 }}
{{- end }}
