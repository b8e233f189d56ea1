{{- if not (regexMatch "^[a-z][-a-z0-9]{0,49}$" .Release.Name) }}
  {{- fail "the release's name goes into those of Services, so it has to begin with a letter, and have no dot and at most 50 characters" }}
{{- end }}
{{- $scheme := include "highwater.scheme" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote .Release.Name }}
  labels: {{- include "highwater.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ .Release.Name }}-nodes
  # No pod of a new cluster is ready before all three controllers run.
  podManagementPolicy: Parallel
  minReadySeconds: {{ int .Values.minReadySeconds }}
  selector:
    matchLabels: {{- include "highwater.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "highwater.labels" . | nindent 8 }}
      annotations:
        {{- /* The files of the first three stand for all, so that adding a broker restarts no other. */}}
        {{- $files := "" }}
        {{- range until 3 }}{{ $files = print $files (include "highwater.properties" (list $ .)) }}{{ end }}
        {{- $annotations := dict "checksum/config" (sha256sum $files) }}
        {{- if not .Values.podMonitor.enabled }}
        {{- $annotations = merge $annotations (dict "prometheus.io/scrape" "true" "prometheus.io/port" "9644" "prometheus.io/scheme" $scheme) }}
        {{- end }}
        {{- mergeOverwrite $annotations (.Values.podAnnotations | default dict) | toYaml | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      # A Service named kafka would set KAFKA_PORT, which a broker reads as a setting.
      enableServiceLinks: false
      # 30 s for the handover, and time to flush the logs.
      terminationGracePeriodSeconds: 120
      securityContext:
        {{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
        {{- mergeOverwrite $context (.Values.podSecurityContext | default dict) | toYaml | nindent 8 }}
      imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      topologySpreadConstraints:
        {{- range $key, $rule := dict "kubernetes.io/hostname" .Values.spread.nodes "topology.kubernetes.io/zone" .Values.spread.zones }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $rule }}
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {{- include "highwater.selector" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: highwater
          image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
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
            {{- with .Values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: client, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            - {name: external, containerPort: 9094}
            - {name: http, containerPort: 9644}
          livenessProbe:
            httpGet: {path: /health, port: http, scheme: {{ upper $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 6
            failureThreshold: 6
          # Not /ready: a rolling update must not stop the next broker before this one is back in sync.
          readinessProbe:
            httpGet: {path: /caught-up, port: http, scheme: {{ upper $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 6
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/highwater}
            - {name: config, mountPath: /config, readOnly: true}
            {{- range $kind := list "tls" "sasl" }}{{ if (get $.Values $kind).secret }}
            - {name: {{ $kind }}, mountPath: /secrets/{{ $kind }}, readOnly: true}
            {{- end }}{{ end }}
      volumes:
        - name: config
          configMap: {name: {{ quote .Release.Name }}}
        {{- range $kind := list "tls" "sasl" }}{{ with (get $.Values $kind).secret }}
        - name: {{ $kind }}
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}{{ end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.storage.size }}}
