{{- $name := include "ashlar.name" . }}
{{- $job := printf "%s/%s" .Release.Namespace $name }}
{{- $missing := "the folder monitoring of the chart is missing; it is a symbolic link to deploy/monitoring" }}
{{- with .Values.monitoring.loginSecret }}
{{- $pem := dict "name" . "key" "ashlar.pem" }}
{{- $tls := dict "ca" (dict "secret" $pem) "cert" (dict "secret" $pem) "keySecret" $pem }}
{{- $labels := merge (include "ashlar.labels" $ | fromYaml) $.Values.monitoring.labels }}
apiVersion: monitoring.coreos.com/v1alpha1
kind: ScrapeConfig
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
spec:
  scheme: HTTPS
  tlsConfig: {{ toJson $tls }}
  httpSDConfigs:
    {{- range splitList "," (include "ashlar.peers" $) }}
    - url: https://{{ . }}:7430/metrics/targets
      tlsConfig: {{ toJson $tls }}
    {{- end }}
  relabelings:
    - {targetLabel: job, replacement: {{ quote $job }}}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
spec:
  {{- $.Files.Get "monitoring/alerts.yaml" | required $missing | nindent 2 }}
{{- end }}
{{- if .Values.monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  labels:
    grafana_dashboard: "1"
    {{- include "ashlar.labels" . | nindent 4 }}
data:
  ashlar.json: {{ .Files.Get "monitoring/dashboard.json" | required $missing | quote }}
{{- end }}
