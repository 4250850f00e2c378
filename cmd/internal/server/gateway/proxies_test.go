package gateway

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/otherstores"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
)

// proxies has the shortest set-up of each program that forwards FRONT to BACK, with the timeouts of its Debian package.
// config is the content of the file proxy.yml.
var proxies = []struct{ program, args, config string }{
	{"caddy", "run --adapter caddyfile --config proxy.yml", "{\nadmin off\n}\nhttp://FRONT {\nbind 127.0.0.1\nreverse_proxy BACK\n}\n"},
	{"haproxy", "-db -f proxy.yml", `defaults
		mode http
		timeout connect 5s
		timeout client 50s
		timeout server 50s
		timeout check 50s # Otherwise a check must end within its short interval.
	listen s3
		bind FRONT
		option httpchk
		server one BACK check inter 100ms
`},
	{"nginx", "-p . -c proxy.yml -e stderr", `daemon off; master_process off; pid nginx.pid; events {}
	http {
		access_log off; client_max_body_size 0;
		client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
		server { listen FRONT; location / { proxy_pass http://BACK; proxy_set_header Host $http_host; } }
	}`},
	{
		"traefik", "--entrypoints.web.address=FRONT --providers.file.filename=proxy.yml --global.checknewversion=false",
		`http: {routers: {s3: {rule: "PathPrefix(\"/\")", service: s3}}, services: {s3: {loadBalancer: {servers: [{url: "http://BACK"}]}}}}`,
	},
	{"apache2", "-X -d . -f proxy.yml", `
		LoadModule mpm_event_module /usr/lib/apache2/modules/mod_mpm_event.so
		LoadModule authz_core_module /usr/lib/apache2/modules/mod_authz_core.so
		LoadModule proxy_module /usr/lib/apache2/modules/mod_proxy.so
		LoadModule proxy_http_module /usr/lib/apache2/modules/mod_proxy_http.so
		ServerName localhost
		User nobody
		Group nogroup
		PidFile apache.pid
		ErrorLog apache.log
		Timeout 300
		# The uploader does not reconnect, and its check of an upload can take longer than the default of 5 seconds.
		KeepAliveTimeout 300
		Listen FRONT
		AllowEncodedSlashes NoDecode
		ProxyPreserveHost On
		ProxyPass / http://BACK/ nocanon
`},
}

// uploader sends uploads as boto3 does. It keeps its connection until a response ends it, and holds a body back if a
// refusal comes in place of 100 Continue.
type uploader struct {
	address string
	key     s3.OneKey
	conn    net.Conn
	in      *bufio.Reader
	// onContinue is called for each 100 Continue after the body.
	onContinue func()
}

type upload struct {
	path                string
	size                int
	waits, isChunked    bool
	status              int
	hasSignatureOfOther bool
}

// put returns the status of the response, and the content that it has sent.
func (c *uploader) put(u upload) (status int, content []byte, err error) {
	if c.conn == nil {
		if c.conn, err = net.Dial("tcp", c.address); err != nil {
			return 0, nil, err
		}
		c.in = bufio.NewReader(c.conn)
	}
	_ = c.conn.SetDeadline(time.Now().Add(4 * time.Minute))
	content = make([]byte, u.size)
	_, _ = rand.Read(content)
	r, _ := http.NewRequest(http.MethodPut, "http://"+c.address+u.path, nil)
	secret := c.key.Secret
	if u.hasSignatureOfOther {
		secret = "other"
	}
	sigv4.Sign(r, c.key.ID, secret, s3.DefaultRegion, "", time.Now())
	r.Header.Set("User-Agent", "Boto3/1.34.0 Botocore/1.34.0")
	body := content
	if u.isChunked {
		r.Header.Set("Transfer-Encoding", "chunked")
		body = fmt.Appendf(nil, "%x\r\n%s\r\n0\r\n\r\n", len(content), content)
	} else {
		r.Header.Set("Content-Length", fmt.Sprint(u.size))
	}
	if u.waits {
		r.Header.Set("Expect", "100-continue")
	}
	var head bytes.Buffer
	fmt.Fprintf(&head, "PUT %s HTTP/1.1\r\nHost: %s\r\n", u.path, c.address)
	_ = r.Header.Write(&head)
	if _, err := c.conn.Write(append(head.Bytes(), "\r\n"...)); err != nil {
		return 0, nil, err
	}
	// A proxy may stop reading after a refusal, and the response says whether that matters.
	conn := c.conn
	sendBody := sync.OnceFunc(func() { go func() { _, _ = conn.Write(body) }() })
	if !u.waits {
		sendBody()
	}
	for continues := 0; ; continues++ {
		response, err := http.ReadResponse(c.in, r)
		if err != nil {
			return 0, nil, err
		}
		if response.StatusCode != http.StatusContinue {
			_, err = io.Copy(io.Discard, response.Body)
			wasSending := response.StatusCode != http.StatusOK && (continues > 0 || !u.waits)
			if response.Close || wasSending {
				c.close()
			}
			return response.StatusCode, content, err
		}
		sendBody()
		if continues > 0 && c.onContinue != nil {
			c.onContinue()
		}
	}
}

func (c *uploader) close() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}

// logHook calls a function for each line that has a text.
type logHook struct {
	text string
	call func()
}

func (h logHook) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(h.text)) {
		h.call()
	}
	return len(line), nil
}

func checkUploads(t *testing.T, g *running, c *uploader, uploads []upload) {
	for _, u := range uploads {
		status, content, err := c.put(u)
		if err != nil || status != u.status {
			t.Fatalf("%+v: status %d, %v", u, status, err)
		}
		if status != http.StatusOK {
			continue
		}
		got, err := g.signed.Do(t.Context(), s3test.Request{Method: http.MethodGet, Path: u.path})
		if err != nil || !bytes.Equal(got.Body, content) {
			t.Fatalf("%+v: other bytes come back, %v", u, err)
		}
	}
}

var uploadsOnOneConnection = []upload{
	{path: "/missing/small", size: 200_000, waits: true, status: http.StatusNotFound},
	{path: "/docs/after-refusal", size: 200_000, waits: true, status: http.StatusOK},
	{path: "/docs/chunked", size: 3 << 20, isChunked: true, waits: true, status: http.StatusOK},
	{path: "/docs/forged", size: 32 << 20, waits: true, hasSignatureOfOther: true, status: http.StatusForbidden},
	{path: "/missing/chunked", size: 3 << 20, isChunked: true, waits: true, status: http.StatusNotFound},
	{path: "/docs/empty", waits: true, status: http.StatusOK},
	{path: "/missing/unannounced", size: 32 << 20, status: http.StatusNotFound},
	{path: "/docs/large", size: 32 << 20, status: http.StatusOK},
}

func TestARefusalBeforeContinueHasNoLength(t *testing.T) {
	g := startGateway(t, Config{}, nil)
	conn, err := net.Dial("tcp", g.address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, "PUT /missing/a HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: 9\r\n\r\n")
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(response.Body)
	if err != nil || !bytes.HasSuffix(text, []byte("</Error>")) || response.ContentLength >= 0 || response.TransferEncoding != nil {
		t.Errorf("%+v, %s, %v", response, text, err)
	}
}

func TestBehindProxies(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	// The subtests mostly wait, so -parallel does not limit them.
	var subtests sync.WaitGroup
	defer subtests.Wait()
	for _, p := range proxies {
		subtests.Go(func() {
			t.Run(p.program, func(t *testing.T) { testBehindProxy(t, cluster, p.program, p.args, p.config) })
		})
	}
}

func testBehindProxy(t *testing.T, cluster *ashlartest.Cluster, program, args, config string) {
	// An earlier put will have all memory for blocks, as on a thin uplink. It ends when the gateway has run out of
	// ways to keep the client waiting, or has repeated 100 Continue more often than Caddy accepts.
	earlier, sender := io.Pipe()
	defer sender.Close()
	release := func() { _ = sender.Close() }
	logger := slog.New(slog.NewTextHandler(logHook{"--cli-read-timeout", release}, nil))
	g := startGatewayOf(t, cluster.Open(client.Config{MemoryBudget: 1 << 20}), Config{S3: s3.Config{Logger: logger}}, nil)
	g.must(s3test.Request{Method: http.MethodPut, Path: "/" + program})

	home, front := t.TempDir(), "127.0.0.1:"+otherstores.ChoosePorts(t, 1)[0]
	addresses := strings.NewReplacer("FRONT", front, "BACK", g.address)
	if err := os.WriteFile(filepath.Join(home, "proxy.yml"), []byte(addresses.Replace(config)), 0o600); err != nil {
		t.Fatal(err)
	}
	otherstores.Start(t, home, program, strings.Fields(addresses.Replace(args))...)
	g.signed.Endpoint = "http://" + front
	wait.Until(t, "the proxy forwards", func() bool {
		got, err := g.signed.Do(t.Context(), s3test.Request{Method: http.MethodHead, Path: "/" + program})
		return err == nil && got.Status == http.StatusOK
	})
	c := &uploader{address: front, key: g.signed.Key}
	defer c.close()
	var uploads []upload
	for _, u := range uploadsOnOneConnection {
		u.path = strings.Replace(u.path, "docs", program, 1)
		uploads = append(uploads, u)
	}
	checkUploads(t, g, c, uploads)

	stored := make(chan error, 1)
	go func() {
		_, err := g.client.Put(context.WithoutCancel(t.Context()), program, "earlier", earlier, client.WithBlockSize(1<<20))
		stored <- err
	}()
	if _, err := sender.Write(make([]byte, 512<<10)); err != nil {
		t.Fatal(err)
	}
	repeats := 0
	c.onContinue = func() {
		if repeats++; repeats == 6 {
			release()
		}
	}
	checkUploads(t, g, c, []upload{{path: "/" + program + "/slow", size: 2 << 20, waits: true, status: http.StatusOK}})
	if err := <-stored; err != nil {
		t.Error(err)
	}
	if repeats == 0 && program != "nginx" && program != "apache2" {
		t.Error("the slow upload has not waited")
	}
}
