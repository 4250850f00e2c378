package bench

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/authority"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

// servers is how many metaservers are started, and how many blockservers `ashlar bench` starts.
const servers = 3

// Spawned is a cluster of processes on loopback.
type Spawned struct {
	// Endpoints are the metaservers' client addresses.
	Endpoints []string
	// Client is a client's certificate, if the cluster has TLS.
	Client trust.Files

	dir string
}

// Spawn adds 3 metaservers and the blockservers to p, with their data in p.Dir. program is the path of the command
// ashlar. Spawn returns when all of them are ready. If secured is true, all connections use TLS, and clients need block
// access tokens.
func Spawn(ctx context.Context, p *Processes, program string, blockservers int, secured bool) (*Spawned, error) {
	if err := durablefile.CheckServerSystem(); err != nil {
		return nil, err
	}
	dir := p.Dir
	ports, err := FreeAddresses(servers*3 + blockservers)
	if err != nil {
		return nil, err
	}
	at := func(kind, i int) string { return ports[kind*servers+i] }
	const clients, rafts, admins, blocks = 0, 1, 2, 3
	s := &Spawned{dir: dir}
	var ofMeta, ofBlock []string
	if secured {
		if ofMeta, ofBlock, err = s.secure(); err != nil {
			return nil, err
		}
	}
	for i := range servers {
		s.Endpoints = append(s.Endpoints, at(clients, i))
	}
	for i := range servers {
		args := []string{
			"ashlar", "metaserver", "--dir", filepath.Join(dir, fmt.Sprintf("meta%d", i)),
			"--client-listen", at(clients, i), "--raft-listen", at(rafts, i), "--admin-listen", at(admins, i),
		}
		if i == 0 {
			args = append(args, "--bootstrap", "--listen-first", "0s")
		} else {
			args = append(args, "--join", at(admins, 0))
		}
		if err := p.Start(fmt.Sprintf("meta%d", i), program, append(args, ofMeta...)...); err != nil {
			return nil, err
		}
	}
	for i := range blockservers {
		if err := p.Start(fmt.Sprintf("block%d", i), program, append([]string{
			"ashlar", "blockserver", "--data", filepath.Join(dir, fmt.Sprintf("block%d", i)), "--listen", at(blocks, i),
			"--metaservers", strings.Join(s.Endpoints, ","), "--zone", fmt.Sprintf("zone%d", i),
		}, ofBlock...)...); err != nil {
			return nil, err
		}
	}
	return s, p.Await(ctx, func(ctx context.Context) error { return s.CheckComplete(ctx, blockservers, 1) })
}

// secure makes certificates for a cluster on this machine. It returns the flags for metaservers and
// for blockservers.
func (s *Spawned) secure() (ofMeta, ofBlock []string, err error) {
	a, err := authority.New()
	if err != nil {
		return nil, nil, err
	}
	files := map[trust.Roles]trust.Files{}
	for _, role := range []trust.Roles{trust.Meta, trust.Block, trust.Client} {
		if files[role], err = issue(s.dir, a, role); err != nil {
			return nil, nil, err
		}
	}
	s.Client = files[trust.Client]
	// With this file, blockservers require access tokens (passes) from clients.
	secret := securerandom.Bytes(32)
	for i := range servers {
		meta := filepath.Join(s.dir, fmt.Sprintf("meta%d", i))
		if err := errors.Join(os.Mkdir(meta, 0o700), os.WriteFile(filepath.Join(meta, "ashlar-secrets.key"), secret, 0o600)); err != nil {
			return nil, nil, err
		}
	}
	flags := func(f trust.Files) []string {
		return []string{"--tls-cert", f.Cert, "--tls-key", f.Key, "--tls-ca", f.CA}
	}
	// Only the benchmark has a client certificate, and it makes no access key.
	return append(flags(files[trust.Meta]), "--require-keys=false"), flags(files[trust.Block]), nil
}

// issue writes a certificate with its key and CA to one file in dir.
func issue(dir string, a *authority.Authority, role trust.Roles) (trust.Files, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return trust.Files{}, err
	}
	raw, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return trust.Files{}, err
	}
	text, err := a.Issue(key.Public(), role, "", []string{"127.0.0.1"}, time.Now())
	if err != nil {
		return trust.Files{}, err
	}
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: raw})...)
	name := filepath.Join(dir, role.String()+".pem")
	return trust.Files{Cert: name, Key: name, CA: name}, os.WriteFile(name, text, 0o600)
}

// CheckComplete fails unless three metaservers vote, and the cluster has at least so many blockservers that are up,
// and this replication factor.
func (s *Spawned) CheckComplete(ctx context.Context, blockservers int, copies uint32) error {
	c, err := client.Open(ctx, client.Config{Endpoints: s.Endpoints, TLS: s.Client})
	if err != nil {
		return err
	}
	defer c.Close()
	status, err := c.Status(ctx)
	if err != nil {
		return err
	}
	voters, up := 0, 0
	for _, m := range status.GetMembers() {
		if m.GetVoter() && m.GetClientAddress() != "" {
			voters++
		}
	}
	for _, n := range status.GetNodes() {
		if n.GetState() == pb.NodeState_NODE_STATE_UP {
			up++
		}
	}
	if voters < min(servers, blockservers) || up < blockservers || status.GetRedundancy() < copies {
		return fmt.Errorf("%d voters, %d blockservers and %d copies of each block so far", voters, up, status.GetRedundancy())
	}
	return nil
}
