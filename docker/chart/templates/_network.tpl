{{/* Not empty if the chart makes its NetworkPolicy. Policies add up, so beside one that covers the pods it could close
nothing, and would open what that one denies. Once it is there it stays, since the cluster may depend on it. */}}
{{- define "highwater.hasNetworkPolicy" -}}
{{- $policy := .Values.networkPolicy | default dict }}
{{- $enabled := dig "enabled" "auto" $policy | toString }}
{{- if and (eq $enabled "auto") (not $policy.from) }}
  {{- $name := include "highwater.objectName" . }}
  {{- $labels := include "highwater.podLabels" . | fromYaml }}
  {{- $covering := list }}{{ $isInstalled := false }}
  {{- range (lookup "networking.k8s.io/v1" "NetworkPolicy" .Release.Namespace "").items }}
    {{- if and (eq .metadata.name $name) (eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" .) $.Release.Name) }}
      {{- $isInstalled = true }}
    {{- else if and (has "Ingress" .spec.policyTypes) (not (include "highwater.mismatches" (list .spec.podSelector $labels))) }}
      {{- $covering = append $covering .metadata.name }}
    {{- end }}
  {{- end }}
  {{- if or $isInstalled (not $covering) }}true{{ end }}
{{- else if ne $enabled "false" }}true
{{- else if $policy.from }}
  {{- fail "networkPolicy.from needs the policy, which networkPolicy.enabled turns off" }}
{{- end }}
{{- end }}

{{/* The keys by which a label selector rules out some labels. Takes both. */}}
{{- define "highwater.mismatches" -}}
{{- $selector := index . 0 | default dict }}{{ $labels := index . 1 }}
{{- range $key, $value := $selector.matchLabels }}{{ if ne (get $labels $key) $value }}{{ $key }}{{ end }}{{ end }}
{{- range $selector.matchExpressions }}
  {{- $isFound := and (hasKey $labels .key) (or (not .values) (has (get $labels .key) .values)) }}
  {{- if ne $isFound (has .operator (list "In" "Exists")) }}{{ .key }}{{ end }}
{{- end }}
{{- end }}
