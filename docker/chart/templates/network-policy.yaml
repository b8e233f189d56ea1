{{- /* Not by default: policies add up, so this one would open what another denies. */}}
{{- $policy := .Values.networkPolicy | default dict }}
{{- if and $policy.from (not $policy.enabled) }}{{ fail "networkPolicy.from needs networkPolicy.enabled=true" }}{{ end }}
{{- if $policy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "highwater.metadata" (dict "root" .) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "highwater.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "highwater.selector" . | nindent 14 }}
    - ports:
        - {protocol: TCP, port: 9092}
        - {protocol: TCP, port: 9094}
        - {protocol: TCP, port: 9644}
        {{- if (.Values.schemaRegistry).enabled }}
        - {protocol: TCP, port: 8081}
        {{- end }}
        {{- with $policy.from }}
      from: {{ toJson . }}
        {{- end }}
    # Those of sidecars and service meshes. They have a rule of their own, since not every network plugin knows ranges.
    - ports:
        - {protocol: TCP, port: 1, endPort: 9091}
        - {protocol: TCP, port: 9095, endPort: 65535}
        - {protocol: UDP}
        {{- with $policy.from }}
      from: {{ toJson . }}
        {{- end }}
{{- end }}
