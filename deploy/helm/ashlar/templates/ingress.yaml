{{- if (.Values.ingress).enabled }}
{{- $name := include "ashlar.name" . }}
{{- $domain := lower .Values.s3.domain }}
{{- $backends := dict }}
{{- $tlsHosts := list }}
{{- /* Each of these keys names both a section of the values and a port. */}}
{{- range $port, $service := dict "s3" $name "console" (print $name "-console") }}
  {{- with (index $.Values $port).url }}
    {{- if not (regexMatch "^https?://[A-Za-z0-9.-]+(:[0-9]+)?/?$" .) }}
      {{- fail (printf "for the Ingress, %s.url must have a host name and no path, as in https://%s.example.com, but it is %q" $port $port .) }}
    {{- end }}
    {{- $host := lower (urlParse .).hostname }}
    {{- if regexMatch "^[0-9.]+$" $host }}
      {{- fail (printf "for the Ingress, %s.url must have a host name, not the address %s" $port $host) }}
    {{- end }}
    {{- if hasKey $backends $host }}
      {{- fail "for the Ingress, s3.url and console.url must have different host names" }}
    {{- end }}
    {{- if and $domain (hasSuffix (print "." $domain) $host) }}
      {{- fail (printf "the host %s of %s.url is below s3.domain, where it names a bucket; change one of the two" $host $port) }}
    {{- end }}
    {{- $hosts := list $host }}
    {{- /* The gateway finds a bucket in a host name only below its domain. */}}
    {{- if and (eq $port "s3") (eq $host $domain) }}
      {{- $hosts = append $hosts (print "*." $host) }}
    {{- end }}
    {{- range $hosts }}
      {{- $_ := set $backends . (dict "name" $service "port" (dict "name" $port)) }}
    {{- end }}
    {{- if hasPrefix "https:" . }}
      {{- $tlsHosts = concat $tlsHosts $hosts }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if not $backends }}
  {{- fail "the Ingress has no host name; set s3.url, console.url or both" }}
{{- end }}
{{- if and .Values.ingress.tlsSecret (not $tlsHosts) }}
  {{- fail "ingress.tlsSecret would not be used; begin s3.url or console.url with https://" }}
{{- end }}
{{- /* By default, ingress-nginx refuses bodies above 1 MiB, and stores each upload before it forwards it. */}}
{{- $annotations := dict
  "nginx.ingress.kubernetes.io/proxy-body-size" "0"
  "nginx.ingress.kubernetes.io/proxy-request-buffering" "off"
  "nginx.ingress.kubernetes.io/backend-protocol" (include "ashlar.scheme" . | upper) }}
{{- if (.Values.console).url }}
  {{- $_ := set $annotations "nginx.ingress.kubernetes.io/affinity" "cookie" }}
{{- end }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  labels:
    {{- include "ashlar.labels" . | nindent 4 }}
  annotations:
    {{- mergeOverwrite $annotations (.Values.ingress.annotations | default dict) | toYaml | nindent 4 }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- if $tlsHosts }}
  tls:
    - hosts: {{ toJson $tlsHosts }}
      {{- with .Values.ingress.tlsSecret }}
      secretName: {{ quote . }}
      {{- end }}
  {{- end }}
  rules:
    {{- range $host, $service := $backends }}
    - host: {{ quote $host }}
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {{ toJson $service }}}}
    {{- end }}
{{- end }}
