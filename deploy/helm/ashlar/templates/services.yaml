{{- $forIngress := dict }}
{{- if (.Values.ingress).enabled }}
{{- /* Without this annotation, Traefik chooses the scheme by the number of the port. */}}
{{- $scheme := dict "traefik.ingress.kubernetes.io/service.serversscheme" (include "ashlar.scheme" .) }}
{{- $forIngress = mergeOverwrite $scheme (.Values.ingress.serviceAnnotations | default dict) }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "ashlar.name" . }}
  labels:
    {{- include "ashlar.labels" . | nindent 4 }}
  {{- with merge dict (.Values.s3.service.annotations | default dict) $forIngress }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.s3.service.type }}
  selector:
    {{- include "ashlar.selector" . | nindent 4 }}
  ports:
    - {name: s3, port: {{ .Values.s3.service.port }}, targetPort: s3}
    {{- if (.Values.websites).enabled }}
    - {name: websites, port: 8080, targetPort: websites}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "ashlar.name" . }}-pods
  labels:
    {{- include "ashlar.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # Pods must find each other before any of them can be ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "ashlar.selector" . | nindent 4 }}
  ports:
    - {name: peers, port: 7470, targetPort: peers}
{{- if (.Values.console).url }}
---
# The console has its own Service, so that a load balancer for S3 does not expose it.
# Each pod keeps its own sign-ins, so sessions are sticky.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "ashlar.name" . }}-console
  labels:
    {{- include "ashlar.labels" . | nindent 4 }}
  annotations:
    {{- $sticky := dict "traefik.ingress.kubernetes.io/service.sticky.cookie" "true" "traefik.ingress.kubernetes.io/service.sticky.cookie.httponly" "true" }}
    {{- merge dict $forIngress $sticky | toYaml | nindent 4 }}
spec:
  sessionAffinity: ClientIP
  # A sign-in lasts 12 hours.
  sessionAffinityConfig: {clientIP: {timeoutSeconds: 43200}}
  selector:
    {{- include "ashlar.selector" . | nindent 4 }}
  ports:
    - {name: console, port: 7490, targetPort: console}
{{- end }}
