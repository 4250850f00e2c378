package trust

import (
	"cmp"
	"crypto"
	"crypto/x509"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// reloadEvery is the shortest time between two reads of the files.
	reloadEvery = time.Second
	// reloadTimeout bounds how long a connection waits for that read.
	reloadTimeout = 2 * time.Second
	// MaxAge is the age at which a server closes a connection. So an expired certificate, or a
	// CA that was removed from the file, cannot be used for ever.
	MaxAge = time.Hour
)

// Source has the certificate of a process and the CAs that the process trusts. It reads
// them from the files again when these have changed. It is safe for concurrent use.
type Source struct {
	files Files
	log   *slog.Logger
	now   func() time.Time
	// mixed is set if connections without TLS are allowed too (Mix).
	mixed bool

	// revoked has the certificates that were revoked before they expired.
	revoked atomic.Pointer[map[protocol.ID]bool]

	// present holds the CAs that clients should present (Expect). outdated signals that this process needs a new
	// certificate, and noted is when it was last signaled, in nanoseconds.
	present  atomic.Pointer[expected]
	outdated chan struct{}
	noted    atomic.Int64

	// used holds the certificate and CAs from the last valid content of the files. endsLogins rejects open client
	// connections whose CA is no longer trusted (EndLogins).
	used       atomic.Pointer[identity]
	endsLogins atomic.Bool

	// mu is locked while the files are read.
	mu      sync.Mutex
	reading *hung.Guard
	// looked is the time of the last read of the files. seen is their last valid text, and refused
	// the last text that was not valid.
	looked  time.Time
	seen    contents
	refused contents
	// needs are the checks that the certificate has passed at the start. A new one must pass them
	// too.
	needs []func(*identity) error
}

// OpenFiles reads the files. If none is named it returns nil, which means no TLS. The error is
// InvalidArgument and names the wrong file. log may be nil.
func OpenFiles(files Files, log *slog.Logger) (*Source, error) {
	if !files.IsSet() {
		return nil, nil
	}
	return open(files, log, files.parse)
}

func open(files Files, log *slog.Logger, parse func(contents, time.Time) (*identity, error)) (*Source, error) {
	if err := files.check(); err != nil {
		return nil, err
	}
	s := &Source{files: files, log: cmp.Or(log, slog.New(slog.DiscardHandler)), now: time.Now, outdated: make(chan struct{}, 1)}
	seen, err := files.read()
	if err != nil {
		return nil, err
	}
	id, err := parse(seen, s.now())
	if err != nil {
		return nil, err
	}
	s.used.Store(id)
	s.reading = &hung.Guard{}
	s.seen, s.looked = seen, s.now()
	return s, nil
}

// Mix makes s accept and use connections without TLS too, for the time in which a cluster moves to
// TLS. Clients without TLS may do everything. Call it before the first connection.
func (s *Source) Mix() {
	if s != nil {
		s.mixed = true
		s.log.Warn("TLS protects nothing yet: connections without TLS are accepted too (--insecure)")
	}
}

// Files returns the names of the files; a nil Source has none.
func (s *Source) Files() Files {
	if s == nil {
		return Files{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.files
}

// Validity returns when the certificate that s uses is valid.
func (s *Source) Validity() (from, until time.Time) {
	leaf := s.identity().cert.Leaf
	return leaf.NotBefore, leaf.NotAfter
}

// Authorities returns the certificates that s trusts.
func (s *Source) Authorities() []*x509.Certificate { return s.identity().authorities }

// ReadFrom makes s read these files before the next connection, for example because the disk with the old ones
// has failed.
func (s *Source) ReadFrom(files Files) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if files != s.files {
		s.reading = &hung.Guard{}
	}
	s.files, s.looked = files, time.Time{}
}

// ID returns the id of the certificate in use (IDOf).
func (s *Source) ID() protocol.ID { return IDOf(s.identity().cert.Leaf) }

// Key returns the private key of the certificate in use.
func (s *Source) Key() crypto.Signer {
	key, _ := s.identity().cert.PrivateKey.(crypto.Signer)
	return key
}

// identity returns the identity in the files. If the files are not valid, for example because they are being replaced,
// it returns the previous identity. It does the same while another goroutine reads the files, and while their disk
// hangs.
func (s *Source) identity() *identity {
	if !s.mu.TryLock() {
		return s.used.Load()
	}
	defer s.mu.Unlock()
	now := s.now()
	if since := now.Sub(s.looked); since >= 0 && since < reloadEvery {
		return s.used.Load()
	}
	s.looked = now
	seen, err := hung.Call(s.reading, reloadTimeout, s.files.read)
	if err == nil && seen == s.seen {
		return s.used.Load()
	}
	var next *identity
	if err == nil {
		next, err = s.files.parse(seen, now)
	}
	for _, check := range s.needs {
		if err == nil {
			err = check(next)
		}
	}
	if err != nil {
		// Warn only once, but keep rechecking: the same certificate can become valid later if the CA's clock is ahead
		// of ours.
		if seen != s.refused {
			s.log.Warn("the TLS files are not valid now; the certificate that was read before stays in use", "error", err)
		}
		s.refused = seen
		return s.used.Load()
	}
	s.seen, s.refused = seen, contents{}
	s.used.Store(next)
	s.log.Info("the TLS files were read again", "certificate", s.files.Cert, "valid_until", next.cert.Leaf.NotAfter)
	return next
}

// require returns the error of check. If there is none, every later certificate must pass check too.
func (s *Source) require(check func(*identity) error) error {
	if s == nil {
		return nil
	}
	if err := check(s.identity()); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.needs = append(s.needs, check)
	return nil
}

// CheckServer returns InvalidArgument unless the certificate has the role of this server, and is
// for the hosts of all addresses at which others reach it.
func (s *Source) CheckServer(role Roles, addresses ...string) error {
	return s.require(func(id *identity) error {
		if id.name.Role != role {
			return protocol.Errorf(protocol.InvalidArgument, "%s has the role %s; this server needs one with the role %s", s.files.Cert, id.name.Role, role)
		}
		for _, addr := range addresses {
			if err := id.cert.Leaf.VerifyHostname(hostOf(addr)); err != nil {
				return protocol.Errorf(protocol.InvalidArgument,
					"%s is not for %s, this server's advertised address (%w); issue it for that host, or advertise an address that it is for",
					s.files.Cert, hostOf(addr), err)
			}
		}
		return nil
	})
}

// CheckID returns InvalidArgument if the certificate is for a server with another id.
func (s *Source) CheckID(id string) error {
	return s.require(func(own *identity) error {
		if named := own.name.ID; named != "" && named != id {
			return protocol.Errorf(protocol.InvalidArgument,
				"%s is for the server with the id %s, and this one has the id %s; issue it with that id, or without one",
				s.files.Cert, protocol.Quote(named), id)
		}
		return nil
	})
}

// hostOf returns the host of host:port as certificates have it.
func hostOf(addr string) string {
	host, _, _ := strings.Cut(hostport.Host(addr), "%")
	return host
}
