{{/* The template of the StatefulSet. */}}
{{- define "highwater.pod" -}}
{{- $scheme := include "highwater.scheme" . }}
{{- $account := .Values.serviceAccount | default dict }}
{{- $trust := .Values.tls.trust | default dict }}
{{- $httpLogin := include "highwater.httpLogin" . }}
{{- $voters := include "highwater.voters" . | int -}}
metadata:
  labels: {{- include "highwater.podLabels" . | nindent 4 }}
  annotations:
    {{- /* The controllers' files stand for all, so that adding a broker restarts no other. */}}
    {{- $files := "" }}
    {{- range until $voters }}{{ $files = print $files (include "highwater.properties" (list $ .)) }}{{ end }}
    {{- $annotations := dict "checksum/config" (sha256sum $files) }}
    {{- if not .Values.podMonitor.enabled }}
    {{- $annotations = merge $annotations (dict "prometheus.io/scrape" "true" "prometheus.io/port" "9644" "prometheus.io/scheme" $scheme) }}
    {{- end }}
    {{- mergeOverwrite $annotations (.Values.podAnnotations | default dict) | toYaml | nindent 4 }}
spec:
  {{- if or $account.create $account.name }}
  serviceAccountName: {{ $account.name | default (include "highwater.objectName" .) | quote }}
  {{- end }}
  automountServiceAccountToken: {{ $account.automount | default false }}
  # A Service named kafka would set KAFKA_PORT, which a broker reads as a setting.
  enableServiceLinks: false
  terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 120 | int }}
  securityContext:
    {{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
    {{- $given := .Values.podSecurityContext | default dict }}
    {{- mergeOverwrite $context (dig "enabled" true $given | ternary (omit $given "enabled") dict) | toYaml | nindent 4 }}
  {{- $pullSecrets := list }}
  {{- range concat (.Values.image.pullSecrets | default list) (.Values.imagePullSecrets | default list) }}
    {{- $pullSecrets = append $pullSecrets (kindIs "string" . | ternary (dict "name" .) .) }}
  {{- end }}
  imagePullSecrets: {{ uniq $pullSecrets | toJson }}
  {{- range $field := list "nodeSelector" "tolerations" "priorityClassName" "schedulerName" "runtimeClassName" "initContainers" }}
  {{- with get $.Values $field }}
  {{ $field }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- include "highwater.placement" . | nindent 2 }}
  containers:
    - name: highwater
      {{- with .Values.image }}
      {{- $image := printf "%s:%s" (list .registry .repository | compact | join "/") (.tag | default $.Chart.AppVersion) }}
      image: {{ list $image .digest | compact | join "@" | quote }}
      {{- with .pullPolicy }}
      imagePullPolicy: {{ . }}
      {{- end }}
      {{- end }}
      args: [start, --container, "/config/$(POD_INDEX).properties"]
      env:
        - name: CLUSTER_ID
          value: {{ include "highwater.clusterId" . | quote }}
        - name: POD_INDEX
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
        - name: ZONE
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
        - name: HOST_IP
          valueFrom: {fieldRef: {fieldPath: status.hostIP}}
        {{- /* Not in the ConfigMap: a pod from before an upgrade may read that, and has none of these Secrets. */}}
        {{- with $httpLogin }}
        - name: KAFKA_HTTP_PASSWORD
          valueFrom: {secretKeyRef: {name: {{ . }}, key: password}}
        - name: KAFKA_HTTP_BEARER_TOKEN_FILE
          value: /secrets/http-login/token
        {{- end }}
        {{- with include "highwater.registryLogin" . }}
        - name: KAFKA_SCHEMA_REGISTRY_PASSWORD
          valueFrom: {secretKeyRef: {name: {{ . }}, key: password}}
        {{- end }}
        {{- include "highwater.items" (list 8 .Values.env .Values.extraEnvVars) }}
      ports:
        - {name: client, containerPort: 9092}
        - {name: controller, containerPort: 9093}
        - {name: external, containerPort: 9094}
        - {name: http, containerPort: 9644}
        {{- if (.Values.schemaRegistry).enabled }}
        - {name: registry, containerPort: 8081}
        {{- end }}
      livenessProbe:
        httpGet: {path: /health, port: http, scheme: {{ upper $scheme }}}
        {{- $liveness := dict "periodSeconds" 10 "timeoutSeconds" 6 "failureThreshold" 6 }}
        {{- mergeOverwrite $liveness (.Values.livenessProbe | default dict) | toYaml | nindent 8 }}
      # Not /ready: a rolling update must not stop the next broker before this one is back in sync.
      readinessProbe:
        httpGet: {path: /caught-up, port: http, scheme: {{ upper $scheme }}}
        {{- $readiness := mergeOverwrite (dict "periodSeconds" 2 "timeoutSeconds" 6) (.Values.readinessProbe | default dict) }}
        {{- toYaml $readiness | nindent 8 }}
        {{- /* Not the StatefulSet's minReadySeconds, which evictions ignore, and before Kubernetes 1.34 updates too. */}}
        {{- $pause := eq $voters 1 | ternary 0 .Values.minReadySeconds }}
        successThreshold: {{ divf $pause $readiness.periodSeconds | ceil | add1 }}
      resources: {{ toJson .Values.resources }}
      securityContext:
        {{- $context = dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
        {{- $given = .Values.securityContext | default dict }}
        {{- mergeOverwrite $context (dig "enabled" true $given | ternary (omit $given "enabled") dict) | toYaml | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/highwater}
        - {name: config, mountPath: /config, readOnly: true}
        {{- range $kind := list "tls" "sasl" }}{{ if (get $.Values $kind).secret }}
        - {name: {{ $kind }}, mountPath: /secrets/{{ $kind }}, readOnly: true}
        {{- end }}{{ end }}
        {{- if $httpLogin }}
        - {name: http-login, mountPath: /secrets/http-login, readOnly: true}
        {{- end }}
        {{- if or $trust.configMap $trust.secret }}
        - {name: trust, mountPath: /secrets/trust, readOnly: true}
        {{- end }}
        {{- include "highwater.items" (list 8 .Values.volumeMounts .Values.extraVolumeMounts) }}
    {{- include "highwater.items" (list 4 .Values.sidecars) }}
  volumes:
    - name: config
      configMap: {name: {{ include "highwater.objectName" . | quote }}}
    {{- range $kind, $secret := dict "tls" .Values.tls.secret "sasl" .Values.sasl.secret "trust" $trust.secret "http-login" $httpLogin }}{{ with $secret }}
    - name: {{ $kind }}
      secret: {secretName: {{ quote . }}, defaultMode: 0440}
    {{- end }}{{ end }}
    {{- with $trust.configMap }}
    - name: trust
      configMap: {name: {{ quote . }}}
    {{- end }}
    {{- include "highwater.items" (list 4 .Values.volumes .Values.extraVolumes) }}
{{- end }}

{{/* Takes an indentation and several lists, and gives each of their items a new line. */}}
{{- define "highwater.items" -}}
{{- range rest . }}{{ range . }}{{ print "- " (toJson .) | nindent (first $) }}{{ end }}{{ end }}
{{- end }}
