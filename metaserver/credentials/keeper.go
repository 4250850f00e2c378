package credentials

import (
	"context"
	"crypto/ecdsa"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/authority"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// AuthorityFile is the file with the certificates and the key of the CA.
const AuthorityFile = "ashlar-authority.pem"

// Config has the settings of a Keeper.
type Config struct {
	Folder
	// Hosts are the host names and IP addresses at which others reach the server.
	Hosts []string
	// Insecure is set if the server accepts connections without TLS.
	Insecure bool
	// Lifetime is how long the certificates are valid; 0 means the default.
	Lifetime time.Duration
	Logger   *slog.Logger
	Now      func() time.Time
}

// Replica is what a Keeper reads of the server's replica.
type Replica interface {
	View(ctx context.Context, level pb.Level, min protocol.Version) (state.View, error)
	Status() replica.Status
}

// Server is all that a Keeper uses of its metaserver. The functions must be safe for concurrent use.
type Server struct {
	// ID is the server's id in the group, and Address its client address, for display.
	ID, Address string
	Replica     Replica
	// Propose also returns an error if apply refuses the command.
	Propose func(ctx context.Context, cmd *record.Command) error
	// SendAuthority sends the text of a CA to Keeper.Take of the metaserver at an admin address.
	SendAuthority func(ctx context.Context, addr, text string) error
	// CreateGatewayKey makes the access key of a gateway that returns (api.CreateGatewayKey).
	CreateGatewayKey func(ctx context.Context, id, name string) error
}

// Keeper has the CA of this server's cluster. After Attach, it is safe for concurrent use.
type Keeper struct {
	// These fields are set before Attach returns. isNew is true if this process created the CA, and isSaved once the CA
	// is stored in the data folder.
	cfg            Config
	server         Server
	source         *trust.Source
	isNew, isSaved bool

	present atomic.Pointer[authority.Authority]
	// using is locked while the current CA (k.present) is replaced. expected is the hash of the CAs that clients are
	// told to use. changed wakes Renew.
	using    sync.Mutex
	expected trust.Pin
	changed  chan struct{}
	// joins is locked for reading while a metaserver joins, and for writing while the old CA is dropped.
	joins sync.RWMutex
	// waitsFor names the servers that do not use the new CA yet, while this server leads.
	waitsFor atomic.Pointer[[]string]
}

func newKeeper(cfg Config, a *authority.Authority) *Keeper {
	if cfg.Lifetime > 0 {
		a.Lifetime = cfg.Lifetime
	}
	k := &Keeper{cfg: cfg, changed: make(chan struct{}, 1)}
	k.present.Store(a)
	return k
}

// HasAuthority reports whether the folder of a metaserver has a CA.
func HasAuthority(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, AuthorityFile))
	return err == nil
}

// Load returns the CA in the folder; nil if there is none.
func Load(cfg Config) (*Keeper, error) {
	text, err := cfg.read(AuthorityFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if protocol.KindOf(err) == protocol.Corrupt {
		return nil, err
	}
	if err != nil {
		return nil, protocol.Errorf(protocol.Disk, "CA: %w", err)
	}
	k, err := Restore(cfg, text)
	if err == nil {
		k.isSaved = true
	}
	return k, err
}

// Restore returns the CA whose file had this text.
func Restore(cfg Config, text []byte) (*Keeper, error) {
	a, err := parseVerified(text)
	if err != nil {
		return nil, err
	}
	return newKeeper(cfg, a), nil
}

// Enroll asks the metaservers at these admin addresses once for their CA, and returns it with their response. Retries
// with the same key count as one use of the join token.
func Enroll(ctx context.Context, cfg Config, addresses []string, token join.Token, key *ecdsa.PrivateKey, self join.Candidate) (*Keeper, join.Answer, error) {
	f, err := join.Enroll(ctx, addresses, token, key, join.Request{Role: trust.Meta.String(), Hosts: cfg.Hosts, Server: self})
	if err != nil {
		return nil, join.Answer{}, err
	}
	k, err := Restore(cfg, []byte(f.Authority))
	return k, f.Answer, err
}

// New makes the CA of a new cluster.
func New(cfg Config) (*Keeper, error) {
	a, err := authority.New()
	if err != nil {
		return nil, err
	}
	k := newKeeper(cfg, a)
	k.isNew = true
	return k, nil
}

// SaveNew makes a CA in the folder of a running metaserver, for its next start.
func SaveNew(f Folder) error {
	a, err := authority.New()
	if err != nil {
		return err
	}
	return f.save(a, AuthorityFile)
}

func (f Folder) save(a *authority.Authority, name string) error {
	text, err := a.PEM()
	if err != nil {
		return err
	}
	defer f.copyAuthority()
	return f.write(name, text)
}

// Open saves the CA, issues a certificate to this server, and returns the source of its TLS configuration. folderKey
// replaces Config.Key, because a new data folder gets its encryption key only after the Keeper is created.
func (k *Keeper) Open(folderKey *atrest.Key) (*trust.Source, error) {
	k.cfg.Key = folderKey
	if !k.isSaved {
		if err := k.cfg.save(k.Authority(), AuthorityFile); err != nil {
			return nil, err
		}
		k.isSaved = true
	}
	k.cfg.copyAuthority()
	failed := k.issueOwn()
	var err error
	if k.source, err = trust.OpenFiles(join.SealedNames(k.certificateFile(), folderKey), k.cfg.Logger); err != nil {
		return nil, errors.Join(failed, err)
	}
	if failed != nil { // a server must start even if its disk is full
		k.cfg.Logger.Warn("this server uses its old certificate, because it cannot write a new one", "error", failed)
	}
	if k.cfg.Insecure {
		k.source.Mix()
	}
	return k.source, nil
}

// Attach connects k to its server. Call it once, after Open.
func (k *Keeper) Attach(s Server) { k.server = s }

// IsNew reports whether this process created the CA. It returns false for a nil Keeper.
func (k *Keeper) IsNew() bool { return k != nil && k.isNew }

// Authority returns the CA that issues certificates now.
func (k *Keeper) Authority() *authority.Authority { return k.present.Load() }

// IssueAdmin returns a certificate of the role admin from the CA in the folder of a metaserver.
// It is valid for an hour.
func IssueAdmin(f Folder) (*join.File, error) {
	text, err := f.read(AuthorityFile)
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "%w; only a metaserver whose cluster makes its own certificates has this file", err)
	}
	a, err := authority.Parse(text)
	if err != nil {
		return nil, err
	}
	key, err := join.NewKey()
	if err != nil {
		return nil, err
	}
	a.Lifetime = time.Hour
	cert, err := a.Issue(key.Public(), trust.Admin, "", nil, time.Now())
	return join.NewFile(cert, key), err
}
