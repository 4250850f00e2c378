//go:build scenarios

package expiry_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/authority"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

const (
	// longAgo is far beyond the time of a certificate.
	longAgo = -400 * 24 * time.Hour
	// generous is how long a test waits for a state on a busy machine.
	generous = 2 * time.Minute
)

// returning is a cluster with an authority of its own and one blockserver, which has stopped.
type returning struct {
	t        *testing.T
	configs  []metaserver.Config
	metas    []*metaserver.Server
	operator *trust.Source
	block    blockserver.Config
	node     protocol.NodeID
}

var hosts atomic.Uint32

// ownHost returns a loopback address that no other test uses, so that nobody takes a port while its server is down.
func ownHost() string {
	if runtime.GOOS != "linux" {
		return "127.0.0.1"
	}
	pid := os.Getpid()
	return fmt.Sprintf("127.%d.%d.%d", 1+pid>>8%200, pid%256, 1+hosts.Add(1)%250)
}

func startReturning(t *testing.T, metaservers int) *returning {
	t.Helper()
	r := &returning{t: t, metas: make([]*metaserver.Server, metaservers)}
	free, timing := ownHost()+":0", replica.InOneProcess()
	for range metaservers {
		r.configs = append(r.configs, metaserver.Config{
			Dir: t.TempDir(), ClientListen: free, RaftListen: free, AdminListen: free, Replica: timing, Logger: servers.Logger(t),
		})
	}
	t.Cleanup(func() {
		for i := range r.metas {
			r.stop(i)
		}
	})
	servers.WriteAuthority(t, r.configs[0].Dir)
	r.operator = trusttest.Open(t, join.Names(issue(t, r.configs[0].Dir, trust.Admin, "")))
	r.configs[0].Bootstrap = true
	for i := range metaservers {
		if i > 0 {
			r.configs[i].Join, r.configs[i].Token = []string{r.metas[0].AdminAddr()}, r.tokenFor(trust.Meta)
		}
		r.start(i)
		select {
		case <-r.metas[i].Ready():
		case <-time.After(generous):
			t.Fatalf("metaserver %d is not ready", i)
		}
	}
	r.block = blockserver.Config{
		Listen: "127.0.0.1:0", Join: []string{r.metas[0].AdminAddr()}, Token: r.newToken(), Data: []store.Dir{{Path: t.TempDir()}}, Logger: servers.Logger(t),
	}
	r.node = r.runBlock()
	return r
}

// start starts metaserver i. After the first time, it uses the same ports again.
func (r *returning) start(i int) {
	r.t.Helper()
	s, err := metaserver.Start(r.context(), r.configs[i])
	if err != nil {
		r.t.Fatal(err)
	}
	r.metas[i] = s
	c := &r.configs[i]
	c.ClientListen, c.RaftListen, c.AdminListen, c.Bootstrap = s.ClientAddr(), s.RaftAddr(), s.AdminAddr(), false
}

func (r *returning) stop(i int) {
	if r.metas[i] != nil {
		servers.Close(r.t, r.metas[i])
		r.metas[i] = nil
	}
}

func (r *returning) context() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), generous)
	r.t.Cleanup(cancel)
	return ctx
}

func (r *returning) leader() (found *metaserver.Server) {
	r.t.Helper()
	wait.Until(r.t, "a leader", func() bool {
		for _, s := range r.metas {
			if s != nil && s.IsLeader() {
				found = s
			}
		}
		return found != nil
	})
	return found
}

// mustCall sends a request of an operator to the leader.
func (r *returning) mustCall(path string, req, ans rpc.Message) {
	r.t.Helper()
	c := rpc.NewClient(rpc.ClientConfig{Timeout: generous, Trust: r.operator, Servers: trust.Meta})
	defer c.Close()
	if err := c.Call(r.context(), r.leader().ClientAddr(), path, req, ans); err != nil {
		r.t.Fatalf("%s: %v", path, err)
	}
}

func readAuthority(t *testing.T, dir string) *authority.Authority {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "ashlar-authority.pem"))
	if err != nil {
		t.Fatal(err)
	}
	a, err := authority.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// issue returns a file with a certificate from the authority in dir.
func issue(t *testing.T, dir string, role trust.Roles, id string) (path string) {
	t.Helper()
	key, err := join.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	cert, err := readAuthority(t, dir).Issue(key.Public(), role, id, nil, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	path = filepath.Join(t.TempDir(), join.FileName)
	if err := join.NewFile(cert, key).Save(path); err != nil {
		t.Fatal(err)
	}
	return path
}

// newToken returns a token for one blockserver.
func (r *returning) newToken() string { return r.tokenFor(trust.Block) }

func (r *returning) tokenFor(role trust.Roles) string {
	r.t.Helper()
	c := admin.NewTLSClient(protocol.ID{}, r.operator)
	defer c.Close()
	made, err := c.CreateToken(r.context(), r.leader().AdminAddr(), admin.NewToken{Role: role.String(), Uses: 1, KeepMs: 1 << 30})
	if err != nil {
		r.t.Fatal(err)
	}
	return made.Token
}

// runBlock runs the blockserver until it has registered.
func (r *returning) runBlock() protocol.NodeID {
	r.t.Helper()
	s, err := blockserver.Start(r.context(), r.block)
	if err != nil {
		r.t.Fatal(err)
	}
	return r.awaitBlock(s)
}

func (r *returning) awaitBlock(s *blockserver.Server) protocol.NodeID {
	r.t.Helper()
	defer servers.Close(r.t, s)
	select {
	case <-s.Ready():
	case <-time.After(generous):
		r.t.Fatal("the blockserver does not register")
	}
	return s.Node()
}

func (r *returning) blockFile() string { return filepath.Join(r.block.Data[0].Path, join.FileName) }

// redate replaces the certificate in a file by one for the same key that the authority in dir issued at another time.
func redate(t *testing.T, path, dir string, by time.Duration) *trust.Source {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(path, path)
	if err != nil {
		t.Fatal(err)
	}
	saved, err := join.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := readAuthority(t, dir).Revive(pair.Leaf, time.Now().Add(by))
	if err != nil {
		t.Fatal(err)
	}
	f := join.NewFile(cert, pair.PrivateKey.(*ecdsa.PrivateKey))
	f.Servers = saved.Servers
	if err := f.Save(path); err != nil {
		t.Fatal(err)
	}
	source, err := trust.OpenExpired(join.Names(path), nil)
	if err != nil {
		t.Fatal(err)
	}
	return source
}

// expire makes the blockserver's certificate one from long ago, and returns a copy of it, as a thief could have one.
func (r *returning) expire() *trust.Source {
	r.t.Helper()
	redate(r.t, r.blockFile(), r.configs[0].Dir, longAgo)
	text, err := os.ReadFile(r.blockFile())
	if err != nil {
		r.t.Fatal(err)
	}
	path := filepath.Join(r.t.TempDir(), join.FileName)
	trusttest.Write(r.t, path, text)
	return redate(r.t, path, r.configs[0].Dir, longAgo)
}

func (r *returning) wantRefused(expired *trust.Source, says string) {
	r.t.Helper()
	var err error
	wait.Until(r.t, "a final response", func() bool {
		_, err = join.Revive(r.context(), r.block.Join, expired)
		return protocol.KindOf(err) != protocol.Unavailable // as while the CA changes
	})
	if protocol.KindOf(err) != protocol.Unauthorized || !strings.Contains(err.Error(), says) {
		r.t.Errorf("not refused with %q: %v", says, err)
	}
}

// trusting opens the certificate from issuer in a file, and trusts the cluster's present authority too.
func (r *returning) trusting(path string, issuer *authority.Authority) *trust.Source {
	r.t.Helper()
	ca := filepath.Join(r.t.TempDir(), "ca.pem")
	trusttest.Write(r.t, ca, append(issuer.CertPEM(), readAuthority(r.t, r.configs[0].Dir).CertPEM()...))
	source, err := trust.OpenExpired(trust.Files{Cert: path, Key: path, CA: ca}, nil)
	if err != nil {
		r.t.Fatal(err)
	}
	return source
}
