package partial

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	// staleLookup is a request that a follower serves too, so no election is needed to find an open metaserver.
	staleLookup = `{"bucket":"` + Bucket + `","name":"object1","level":"LEVEL_STALE"}`
	// mostResponse bounds what is read of a response.
	mostResponse = 4 << 10
)

var errServed = errors.New("has served a client without a key")

// keylessClient has a login of the role client, and no access key. It keeps asking each metaserver for an object.
type keylessClient struct {
	tls atomic.Pointer[tls.Config]
	// clients has the metaservers so far, by address. Only the site's goroutine uses it.
	clients map[string]*http.Client

	mu sync.Mutex
	// served has the first response of each metaserver that did not refuse.
	served map[string]error
}

// logInAsClient gives h a login of the role client. flags are further ones of `ashlar login`.
func (s *Site) logInAsClient(h *Host, flags ...string) error {
	_, err := s.AwaitStatus("the login of a client", func(st Status) error {
		token, err := s.Command("token", "create", "--role", "client")
		if err != nil {
			return err
		}
		login := []string{"login", st.findLeadersAdminAddress(), "--role", "client", "--token", strings.TrimSpace(token)}
		_, err = h.Ask(append(login, flags...)...)
		return err
	})
	return err
}

func newKeylessClient() *keylessClient {
	return &keylessClient{clients: map[string]*http.Client{}, served: map[string]error{}}
}

func (s *Site) logInKeylessClient() error {
	h := s.listLoggedIn()[0]
	file := filepath.Join(h.Dir, "keyless.pem")
	_ = os.Remove(file) // only a second login finds one
	if err := s.logInAsClient(h, "--save", file); err != nil {
		return err
	}
	login, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	certificate, err := tls.X509KeyPair(login, login)
	if err != nil {
		return err
	}
	config := &tls.Config{Certificates: []tls.Certificate{certificate}, RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS13}
	config.RootCAs.AppendCertsFromPEM(login)
	s.keyless.tls.Store(config)
	return nil
}

// watchMetaserver has the client without a key call this address until the site is closed.
func (s *Site) watchMetaserver(address string) {
	k, h := s.keyless, s.findHost(address)
	if h == nil || k.clients[address] != nil {
		return
	}
	// The test process has no DNS server.
	name, port, _ := net.SplitHostPort(address)
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		config := k.tls.Load().Clone()
		if config == nil {
			return nil, errors.New("the client has not logged in yet")
		}
		config.ServerName = name
		return (&tls.Dialer{Config: config}).DialContext(ctx, network, net.JoinHostPort(h.Address, port))
	}
	client := &http.Client{Transport: &http.Transport{DialTLSContext: dial}, Timeout: requestTimeout}
	k.clients[address] = client
	s.clients.Go(func() {
		defer client.CloseIdleConnections()
		for sleep.For(s.ctx, checkPause) {
			_ = k.checkRefused(s.ctx, client, address) // only a served request counts, and that is recorded
		}
	})
}

// checkRefused returns nil if the metaserver at address asks for a key.
func (k *keylessClient) checkRefused(ctx context.Context, client *http.Client, address string) error {
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+address+"/v1/lookup", strings.NewReader(staleLookup))
	if err != nil {
		return err
	}
	q.Header.Set("Content-Type", "application/json")
	response, err := client.Do(q)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(response.Body, mostResponse))
	switch {
	case strings.Contains(string(body), "requires an access key"):
		return nil
	case response.StatusCode != http.StatusOK && response.StatusCode != http.StatusNotFound:
		return fmt.Errorf("the metaserver at %s responds with %d %s", address, response.StatusCode, body)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.served[address] == nil {
		k.served[address] = fmt.Errorf("the metaserver at %s %w: %d %.200s", address, errServed, response.StatusCode, body)
	}
	return k.served[address]
}

// VerifyKeysAreRequired fails if a metaserver has ever served the client without a key. Each one that responds to the
// leader must also refuse that client now.
func (s *Site) VerifyKeysAreRequired() error {
	k := s.keyless
	_, err := s.AwaitStatus("each metaserver to ask for a key", func(st Status) error {
		for _, m := range st.Metaservers {
			if !m.Answers {
				continue
			}
			err := k.checkRefused(s.ctx, k.clients[m.Address], m.Address)
			if errors.As(err, new(x509.UnknownAuthorityError)) {
				// A rebuild without the old secrets makes a new CA.
				err = errors.Join(err, s.logInKeylessClient())
			}
			if err != nil && !errors.Is(err, errServed) {
				return err
			}
		}
		return nil
	})
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, served := range k.served {
		err = errors.Join(err, served)
	}
	return err
}
