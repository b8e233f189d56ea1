{{/* The properties file of one broker. Takes the root context and the broker's id. */}}
{{- define "highwater.properties" -}}
{{- $root := index . 0 }}{{ $id := index . 1 }}{{ $name := include "highwater.name" $root }}
{{- $domain := include "highwater.domain" $root }}
{{- $voterCount := include "highwater.voters" $root | int }}
{{- with $root.Values }}

{{- $protocol := printf "%s%s" (.sasl.secret | empty | ternary "" "SASL_") (.tls.secret | empty | ternary "PLAINTEXT" "SSL") }}
{{- $listeners := list "CLIENT://:9092" }}
{{- $advertised := list (printf "CLIENT://%s-%d.%s:9092" $name $id $domain) }}
{{- $roles := "broker" }}
{{- if lt $id $voterCount }}
  {{- $roles = "broker,controller" }}
  {{- $listeners = append $listeners "CONTROLLER://:9093" }}
  {{- $advertised = append $advertised (printf "CONTROLLER://%s-%d.%s:9093" $name $id $domain) }}
{{- end }}
{{- if .external.type }}
  {{- if and (eq .external.type "LoadBalancer") (not (contains "{id}" .external.host)) }}
    {{- fail "external.host: each broker's load balancer needs its own host name, such as kafka-{id}.example.org" }}
  {{- end }}
  {{- $host := .external.host | replace "{id}" (toString $id) | default "${env:HOST_IP}" }}
  {{- $port := eq .external.type "NodePort" | ternary (add .external.firstNodePort $id) 9094 }}
  {{- $listeners = append $listeners "EXTERNAL://:9094" }}
  {{- $advertised = append $advertised (printf "EXTERNAL://[%s]:%d" $host $port) }}
{{- end }}
{{- $voters := list }}
{{- range until $voterCount }}{{ $voters = append $voters (printf "%d@%s-%d.%s:9093" . $name . $domain) }}{{ end }}
{{- $rack := "${env:ZONE}" }}
{{- if .racks }}
  {{- if ge $id (len .racks) }}{{ fail (printf "racks: broker %d has no entry. List one rack for each broker, in the order of the broker ids." $id) }}{{ end }}
  {{- $rack = index .racks $id }}
{{- end }}

{{- $fixed := dict
  "node.id" $id
  "process.roles" $roles
  "broker.rack" $rack
  "log.dirs" "/var/lib/highwater/data"
  "listeners" (join "," $listeners)
  "advertised.listeners" (join "," $advertised)
  "listener.security.protocol.map" (printf "CLIENT:%s,CONTROLLER:%s,EXTERNAL:%s" $protocol $protocol $protocol)
  "inter.broker.listener.name" "CLIENT"
  "controller.listener.names" "CONTROLLER"
  "controller.quorum.voters" (join "," $voters)
  "config.providers" "env,dir"
  "config.providers.env.class" "org.apache.kafka.common.config.provider.EnvVarConfigProvider"
  "config.providers.dir.class" "org.apache.kafka.common.config.provider.DirectoryConfigProvider"
}}
{{- range keys (.config | default dict) }}{{ if hasKey $fixed . }}{{ fail (printf "config: the chart sets %s itself, so remove that setting from config" .) }}{{ end }}{{ end }}

{{- /* A pod waits for the others as long as it takes. If it gave up, the three might never run at the same time. */}}
{{- $settings := dict "initial.broker.registration.timeout.ms" 2147483647 }}
{{- if (.schemaRegistry).enabled }}{{ $settings = set $settings "schema.registry.listeners" "0.0.0.0:8081" }}{{ end }}
{{- $trust := .tls.trust | default dict }}
{{- $hasBundle := or $trust.configMap $trust.secret }}
{{- if and $trust.configMap $trust.secret }}{{ fail "tls.trust: set either configMap or secret, but not both" }}{{ end }}
{{- if and $trust.key (not $hasBundle) }}{{ fail "tls.trust.key names an entry of tls.trust.configMap or tls.trust.secret, and neither is set" }}{{ end }}
{{- if .tls.secret }}
  {{- $authorities := printf "/secrets/%s/%s" (empty $hasBundle | ternary "tls" "trust") ($trust.key | default "ca.crt") }}
  {{- $settings = merge $settings (dict "ssl.keystore.type" "PEM" "ssl.truststore.type" "PEM" "ssl.truststore.location" $authorities) }}
  {{- if .tls.combined }}
    {{- $settings = set $settings "ssl.keystore.location" (printf "/secrets/tls/%s" .tls.combined) }}
  {{- else }}
    {{- $settings = merge $settings (dict "ssl.keystore.key" "${dir:/secrets/tls:tls.key}" "ssl.keystore.certificate.chain" "${dir:/secrets/tls:tls.crt}") }}
  {{- end }}
{{- else if .tls.combined }}
  {{- fail "tls.combined names an entry of tls.secret, which is not set" }}
{{- else if $hasBundle }}
  {{- fail "tls.trust needs tls.secret, which turns TLS on" }}
{{- end }}
{{- if .sasl.secret }}
  {{- $settings = merge $settings (dict
    "java.security.auth.login.config" "/secrets/sasl/jaas.conf"
    "sasl.enabled.mechanisms" .sasl.mechanism
    "sasl.mechanism.inter.broker.protocol" .sasl.mechanism
    "sasl.mechanism.controller.protocol" .sasl.mechanism) }}
{{- end }}

{{- $settings = mergeOverwrite $settings (deepCopy (.config | default dict)) $fixed }}
{{- /* Without these settings, a single broker lowers its internal topics itself. */}}
{{- range $key := keys $settings }}
{{- if and (eq $voterCount 1) (regexMatch "\\.(topic|log)\\.(replication\\.factor|min\\.isr)$" $key) (gt (int (get $settings $key)) 1) }}
  {{- $_ := unset $settings $key }}
{{- end }}
{{- end }}
{{- range $key, $value := $settings }}
{{- if and (eq $voterCount 1) (regexMatch "(\\.replication\\.factor|^min\\.insync\\.replicas)$" $key) (gt (int $value) 1) }}
  {{- $value = 1 }}
{{- end }}
{{- /* Helm would print a million as 1e+06. */}}
{{- if kindIs "string" $value }}
{{ $key }}={{ $value | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" }}
{{- else if not (kindIs "invalid" $value) }}
{{ $key }}={{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
