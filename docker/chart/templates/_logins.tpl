{{/* Where clients need a login, the HTTP port and the schema registry get logins of their own. They are not those of Kafka's users,
because these ports may be plaintext although the listeners have TLS. */}}

{{/* Not empty if `config` or a variable sets a key. Takes the root context and the key. */}}
{{- define "highwater.isSet" -}}
{{- $values := (index . 0).Values }}{{ $key := index . 1 }}
{{- if get ($values.config | default dict) $key }}true{{ end }}
{{- range concat ($values.env | default list) ($values.extraEnvVars | default list) }}
  {{- if regexMatch (printf "^KAFKA_(CFG_)?%s$" (upper $key | replace "." "_")) (toString .name) }}true{{ end }}
{{- end }}
{{- end }}

{{/* Not empty if the values give the HTTP port a login. That login guards the registry too. */}}
{{- define "highwater.hasOwnLogin" -}}
{{ include "highwater.isSet" (list . "http.password") }}{{ include "highwater.isSet" (list . "http.bearer.token.file") }}
{{- end }}

{{/* Not empty if clients need a password or a certificate. A port without a login then serves only the probes. */}}
{{- define "highwater.clientsNeedLogin" -}}
{{- $config := .Values.config | default dict }}
{{- $clientAuth := get $config "listener.name.client.ssl.client.auth" | default (get $config "ssl.client.auth") }}
{{- if or .Values.sasl.secret (and .Values.tls.secret (eq (toString $clientAuth) "required")) }}true{{ end }}
{{- end }}

{{/* The name of the Secret that the chart makes for the HTTP port, if it makes one. */}}
{{- define "highwater.httpLogin" -}}
{{- $isDecided := or (include "highwater.hasOwnLogin" .) (include "highwater.isSet" (list . "http.anonymous.access")) }}
{{- if and (include "highwater.clientsNeedLogin" .) (not $isDecided) }}{{ include "highwater.name" . }}-http-login{{ end }}
{{- end }}

{{/* The same for the registry. */}}
{{- define "highwater.registryLogin" -}}
{{- $hasPassword := include "highwater.isSet" (list . "schema.registry.password") }}
{{- if and (include "highwater.httpLogin" .) (.Values.schemaRegistry).enabled (not $hasPassword) }}
  {{- include "highwater.name" . }}-registry-login
{{- end }}
{{- end }}

{{/* A Secret whose values are drawn once, and then kept. Takes the root context, its name and its keys. */}}
{{- define "highwater.randomSecret" -}}
{{- $root := index . 0 }}{{ $name := index . 1 }}
{{- $installed := lookup "v1" "Secret" $root.Release.Namespace $name | dig "data" dict -}}
apiVersion: v1
kind: Secret
metadata:
  {{- include "highwater.metadata" (dict "root" $root "name" $name) | nindent 2 }}
data:
  {{- range slice . 2 }}
  {{ . }}: {{ get $installed . | default (randAlphaNum 32 | b64enc) | quote }}
  {{- end }}
{{- end }}
