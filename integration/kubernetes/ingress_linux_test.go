//go:build scenarios

package kubernetes_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/partial"
	"github.com/ashlar/ashlar/integration/tier"
)

const (
	// Traefik listens on the node's loopback, and reaches the pods from the node's address in their network.
	traefikAddress, traefikRange = "127.0.0.1:443", "203.0.113.1/32"
	publicConsole                = "https://console.example.com"
)

func TestIngress(t *testing.T) {
	skipWithoutPrograms(t, "traefik")
	s := prepare(t, tier.Full, "")
	// An installation with the page's values saves the restart of all pods.
	s.enableIngress("upgrade", "install", "--reuse-values", "--values values.yaml")
	s.useIngress(s.startTraefik(""))
}

func TestIngressWithTLSToThePods(t *testing.T) {
	skipWithoutPrograms(t, "traefik")
	s := prepare(t, tier.Release, "s3: {allowHttp: false}\n"+
		"ingress: {serviceAnnotations: {traefik.ingress.kubernetes.io/service.serverstransport: ashlar@file}}")
	s.run("helm install store --values values.yaml " + chart)
	s.awaitWell()
	s.enableIngress()
	s.awaitWell()
	s.follow("certificate ca")
	s.run("echo 'http: {serversTransports: {ashlar: {serverName: store-ashlar, rootCAs: [ca.pem]}}}' >transport.yaml")
	s.useIngress(s.startTraefik("--providers.file.filename=transport.yaml"))
}

func (s *store) enableIngress(replacements ...string) {
	s.run(`openssl req -x509 -nodes -newkey rsa:2048 -subj /CN=public -out fullchain.pem -keyout privkey.pem \
		-addext 'subjectAltName=DNS:s3.example.com,DNS:*.s3.example.com,DNS:console.example.com'`)
	s.follow("ingress: {enabled", append(replacements, "RANGE", traefikRange)...)
	s.awaitEndpoints(3)
}

// startTraefik returns a transport that sends all requests to Traefik, once both hosts respond.
func (s *store) startTraefik(flags string) *http.Transport {
	s.run(`echo '{"apiVersion": "networking.k8s.io/v1", "kind": "IngressClass", "metadata": {"name": "traefik"},
		"spec": {"controller": "traefik.io/ingress-controller"}}' | kubectl apply --filename -`)
	ctx, cancel := context.WithCancel(s.ctx)
	traefik := s.command(ctx, "exec traefik --global.checkNewVersion=false --providers.kubernetesIngress.namespaces="+s.namespace+
		" --entryPoints.websecure.address="+traefikAddress+" --entryPoints.websecure.http.tls "+
		strings.ReplaceAll(findBlock(s.t, "sanitizePath"), "\n", " ")+flags)
	traefik.Stdout = s.t.Output()
	traefik.Stderr = traefik.Stdout
	check(s.t, traefik.Start())
	s.t.Cleanup(func() {
		cancel()
		_ = traefik.Wait()
	})
	certificate := s.read("fullchain.pem")
	for _, page := range []string{"https://s3.example.com/minio/health/ready", publicConsole + "/signin"} {
		s.await(page, func() error { return s.fetch(traefikAddress, page, certificate) })
	}
	transport := s.transportTo(traefikAddress)
	transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
	transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(certificate)
	return transport
}

func (s *store) useIngress(transport *http.Transport) {
	const bucket, name = "/" + partial.Bucket, "/a//b/../c d+%;?#é"
	direct := s.connect(s.name)
	byPath := &s3test.Client{Endpoint: "https://s3.example.com", Key: direct.Key, HTTP: &http.Client{Transport: transport}}
	byHost := &s3test.Client{Endpoint: "https://" + partial.Bucket + ".s3.example.com", Key: direct.Key, HTTP: byPath.HTTP}

	// Objects are accessible only if the gateway learns the client's address and scheme from Traefik.
	const deny = `{"Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::` + partial.Bucket + `/*", "Condition": %s}`
	policy := fmt.Appendf(nil, `{"Statement": [`+deny+`,`+deny+`]}`,
		`{"NotIpAddress": {"aws:SourceIp": "127.0.0.1/32"}}`, `{"Bool": {"aws:SecureTransport": "false"}}`)
	s.expectStatus(byPath, s3test.Request{Method: http.MethodPut, Path: bucket, Query: url.Values{"policy": {""}}, Body: policy}, http.StatusNoContent)

	content := bytes.Repeat([]byte("large"), 2<<20)
	s.expectStatus(byHost, s3test.Request{Method: http.MethodPut, Path: name, Body: content}, http.StatusOK)
	if got := s.expectStatus(byPath, s3test.Request{Method: http.MethodGet, Path: bucket + name}, http.StatusOK); !bytes.Equal(got, content) {
		s.t.Errorf("the object has changed, and has %d of %d bytes", len(got), len(content))
	}
	s.staySignedIn(transport)
}

// staySignedIn signs in with a link, and sends enough requests to reach each pod if sessions are not sticky.
func (s *store) staySignedIn(transport *http.Transport) {
	jar, err := cookiejar.New(nil)
	check(s.t, err)
	browser := http.Client{Transport: transport, Jar: jar, Timeout: requestTimeout}
	visit := func(method, page string, form url.Values) {
		q, err := http.NewRequestWithContext(s.ctx, method, publicConsole+page, strings.NewReader(form.Encode()))
		check(s.t, err)
		q.Header = http.Header{"Origin": {publicConsole}, "Accept": {"text/html"}, "Content-Type": {"application/x-www-form-urlencoded"}}
		response, err := browser.Do(q)
		check(s.t, err)
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK || response.Request.URL.Path == "/signin" {
			s.t.Fatalf("%s %s ends with %s at %s", method, page, response.Status, response.Request.URL)
		}
	}
	const prefix = publicConsole + "/signin#link="
	s.awaitOutput(s.ashlar("console link")+" | tee link", prefix)
	_, token, _ := strings.Cut(string(s.read("link")), prefix)
	visit(http.MethodPost, "/signin", url.Values{"link": strings.Fields(token)[:1]})
	for range 9 {
		visit(http.MethodGet, "/buckets", nil)
	}
}
