//go:build scenarios

package rights

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/protocol/trust"
)

// ashlar is the path of the binary.
var ashlar string

func TestMain(m *testing.M) {
	os.Exit(cluster.PlainMain(func(binary string) int {
		ashlar = binary
		return m.Run()
	}))
}

// site is one server, with an operator's clients.
type site struct {
	*server.Machine
	t        *testing.T
	endpoint string
	http     *http.Client
	sdk      *client.Client
	admin    *admin.Client
	// sessions has the last one of each role. It is tried further when nobody can assume the role any more.
	sessions map[string]credentials
	// disks are the folders of the next start, and started is what the first one has printed.
	disks   []string
	started server.Started
}

var serverFlags = []string{"--allow-public", "--no-console", "--log-level", "error"}

func startSite(t *testing.T) *site {
	s := &site{Machine: server.NewMachine(t, ashlar, nil), t: t, sessions: map[string]credentials{}, disks: []string{"data"}}
	s.started = s.Start(slices.Concat(s.disks, serverFlags)...)
	s.endpoint, s.http = s.started.Endpoint, &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: atOnce}}
	t.Cleanup(s.http.CloseIdleConnections)
	s.logIn("admin")
	s.connect(s.started.Endpoints)
	return s
}

// connect opens the operator's clients.
func (s *site) connect(endpoints []string) {
	login := filepath.Join(s.Dir, "admin.pem")
	sdk, err := client.Open(s.t.Context(), client.Config{Endpoints: endpoints, TLS: trust.Files{Cert: login, Key: login, CA: login}})
	s.must(err)
	s.t.Cleanup(func() { _ = sdk.Close() })
	s.sdk, s.admin = sdk, admin.New(sdk)
}

func (s *site) listMetaservers() (endpoints []string) {
	var members []struct {
		Address string `json:"client_address"`
	}
	s.must(json.Unmarshal([]byte(s.AwaitSuccess("member", "list", "-o", "json")), &members))
	for _, m := range members {
		endpoints = append(endpoints, m.Address)
	}
	return endpoints
}

func (s *site) restart() {
	s.Stop()
	s.Start(slices.Concat(s.disks, serverFlags)...)
}

// logIn returns the file of a new login.
func (s *site) logIn(role string) string {
	const fromS3ToAdmin = 7480 - 7430
	port := netip.MustParseAddrPort(strings.TrimPrefix(s.endpoint, "http://")).Port() - fromS3ToAdmin
	token, file := regexp.MustCompile(`ashlar-join\.\S+`).FindString(s.Run("token", "create", "--role", role)), filepath.Join(s.Dir, role+".pem")
	s.Run("login", fmt.Sprintf("127.0.0.1:%d", port), "--role", role, "--token", token, "--save", file)
	return file
}

// write stores a file for commands, and returns its name.
func (s *site) write(name, text string) string {
	path := filepath.Join(s.Dir, name)
	s.must(os.MkdirAll(filepath.Dir(path), 0o700))
	s.must(os.WriteFile(path, []byte(text), 0o600))
	return name
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

type object = map[string]any

func toJSON(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(text)
}
