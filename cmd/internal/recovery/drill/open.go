package drill

import (
	"bufio"
	"context"
	"crypto/x509"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/internal/network/resolve"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/metaserver/authority"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

const (
	fetchStep = "MiB of the backup read"
	// dialTimeout bounds the connection that fetches a blockserver's certificate.
	dialTimeout = 30 * time.Second
)

func (r *run) fetch(ctx context.Context, found []protocol.Manifest) (*backup.Fetched, error) {
	path, done := filepath.Join(r.Scratch, "ashlar-drill"), &byteCounter{progress: r.Progress}
	if r.File != "" {
		return r.fetchFile(ctx, path, done)
	}
	if len(found) == 0 {
		return nil, protocol.Errorf(protocol.NotFound,
			"the blockservers that respond have no backup of the metadata; `ashlar cluster backup --into-blocks` makes one")
	}
	var sources []inventory.Source
	for _, s := range r.Sources {
		sources = append(sources, countedSource{s, done})
	}
	fetched, taken, err := backup.FetchNewest(ctx, sources, found, path, func(m protocol.Manifest, err error) {
		r.Notef("the backup of version %s cannot be used: %v", m.Version, err)
	})
	if r.newest.Less(found[0].Version) {
		r.newest = found[0].Version
	}
	if r.result.Made = taken.Time; taken.Version.Less(r.newest) {
		r.outdated = protocol.Errorf(protocol.DataLost, "the newest backup, of version %s, cannot be read, so a restore would go back to version %s; "+
			"start all blockservers, or run `ashlar cluster backup --into-blocks`", r.newest, taken.Version)
	}
	return fetched, err
}

func (r *run) fetchFile(ctx context.Context, path string, done *byteCounter) (*backup.Fetched, error) {
	f, err := os.Open(r.File)
	if err != nil {
		return nil, protocol.Errorf(protocol.NotFound, "cannot open the backup file: %w", err)
	}
	defer f.Close()
	in := bufio.NewReader(io.TeeReader(f, done))
	header, err := sealed.ReadFile(in)
	if err != nil {
		return nil, err
	}
	if header == nil {
		return backup.FetchStream(ctx, in, path)
	}
	if err := r.checkKeyName(header.KeyName()); err != nil {
		return nil, err
	}
	plain, err := header.Decrypt(in, *r.Key)
	if err != nil {
		return nil, err
	}
	return backup.FetchStream(ctx, plain, path)
}

// byteCounter reports how much of the backup was read.
type byteCounter struct {
	progress func(string, uint64)
	bytes    uint64
}

func (c *byteCounter) Write(p []byte) (int, error) {
	c.bytes += uint64(len(p))
	c.progress(fetchStep, c.bytes>>20)
	return len(p), nil
}

type countedSource struct {
	inventory.Source
	done *byteCounter
}

func (s countedSource) ReadBlock(ctx context.Context, h protocol.Hash) ([]byte, error) {
	plain, err := s.Source.ReadBlock(ctx, h)
	_, _ = s.done.Write(plain)
	return plain, err
}

// checkOpens checks that a metaserver would start from the backup, and that the other servers would trust it.
func (r *run) checkOpens(ctx context.Context, fetched *backup.Fetched) error {
	checked := fetched.Checked()
	r.result.Cluster = checked.Cluster.String()
	for _, s := range r.Sources {
		if id := s.Cluster(); !id.IsZero() && id != checked.Cluster {
			return protocol.Errorf(protocol.WrongCluster,
				"the backup is of cluster %s, and blockserver %s belongs to cluster %s; use a backup of this cluster", checked.Cluster, s.Name(), id)
		}
	}
	if _, err := state.Open(fetched.Table()); err != nil {
		return err
	}
	switch {
	case checked.Secrets != nil:
	case r.Trust != nil:
		return protocol.Errorf(protocol.PreconditionFailed, "the backup has no secrets, so a restore would not bring back the CA and the access keys; "+
			"run `ashlar cluster recovery-key` if the cluster has no recovery key, and use a later backup")
	case r.Key != nil:
		return protocol.Errorf(protocol.InvalidArgument, "a cluster without TLS has no recovery key; leave out --recovery-key-file")
	default:
		return nil
	}
	if err := r.checkKeyName(checked.Secrets.KeyName()); err != nil {
		return err
	}
	secrets, err := checked.Secrets.Open(*r.Key)
	if err != nil || len(secrets.GetAuthority()) == 0 {
		return err
	}
	ca, err := authority.Parse(secrets.GetAuthority())
	if err != nil {
		return err
	}
	return r.checkAuthority(ctx, ca)
}

func (r *run) checkKeyName(needed string) error {
	switch {
	case r.Key == nil:
		return protocol.Errorf(protocol.InvalidArgument, "the backup needs the recovery key that ends in %s; add --recovery-key-file", needed)
	case r.Key.Name() != needed:
		return protocol.Errorf(protocol.PreconditionFailed, "the backup needs the recovery key that ends in %s, and yours ends in %s; "+
			"if that key is lost, run `ashlar cluster recovery-key`, and use a later backup", needed, r.Key.Name())
	}
	return nil
}

// checkAuthority compares the CA in the backup with the one that a blockserver uses now.
func (r *run) checkAuthority(ctx context.Context, ca *authority.Authority) error {
	address := r.Sources[0].Name()
	conn, err := readFrom(ctx, r.Sources[0], func() (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		conn, err := r.Trust.Dial(ctx, address, trust.Block, func(ctx context.Context) (net.Conn, error) {
			return resolve.Dial(ctx, address)
		})
		return conn, outage.Mark(err, outage.Transient)
	})
	if err != nil {
		return protocol.Errorf(protocol.Unavailable, "blockserver %s has stopped responding; run the drill again: %w", address, err)
	}
	defer conn.Close()
	isInBackup := func(c *x509.Certificate) bool { return slices.ContainsFunc(ca.Certificates(), c.Equal) }
	if secured, ok := conn.(*trust.Conn); ok && !slices.ContainsFunc(secured.ConnectionState().PeerCertificates, isInBackup) {
		return protocol.Errorf(protocol.PreconditionFailed,
			"the backup has a CA that blockserver %s no longer uses, so all servers and clients would have to join again; make a new backup", address)
	}
	return nil
}
