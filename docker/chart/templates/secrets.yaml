{{- with include "highwater.httpLogin" . }}
# The password opens the console. The token is for Prometheus, and opens only the metrics and the console's overview.
{{ include "highwater.randomSecret" (list $ . "password" "token") }}
{{- end }}
{{- with include "highwater.registryLogin" . }}
---
{{ include "highwater.randomSecret" (list $ . "password") }}
# `helm template` draws another password each time, which must not replace the one that applications have.
# With it, set schema.registry.password yourself.
immutable: true
{{- end }}
