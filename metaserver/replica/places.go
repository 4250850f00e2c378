package replica

import (
	"context"
	"strings"
	"sync"

	"github.com/ashlar/ashlar/metaserver/replica/link"
)

// places has the addresses of members. The configuration has the addresses of the time when
// it was written. If all members come back at other addresses, there is no leader to write
// a new configuration. So members tell each other their addresses (LearnAddress) until
// there is a leader.
//
// A wrong address does no harm: a caller dials a member by id, and rejects a response from another member or from a
// process on a copy of the member's folder (package link).
type places struct {
	mu   sync.Mutex
	last map[string]place
}

// place is what is known about the address of one member.
type place struct {
	// configured is the last address that a configuration gave the member.
	configured string
	// found is the address that the member itself reports. It is valid until the
	// configuration changes.
	found string
}

// AddressesOf lists the known addresses of a member's Raft port. The configured one comes
// first, because a copy of the member's folder that was started elsewhere must not respond
// for the member.
func (r *Replica) AddressesOf(id string) (out []string) {
	p := r.knownPlace(id)
	for _, address := range []string{p.configured, p.found} {
		if address != "" && !strings.HasPrefix(address, placeless) {
			out = append(out, address)
		}
	}
	return out
}

// LearnAddress records the address that a member reports for itself. It ignores members
// that are in no configuration here.
func (r *Replica) LearnAddress(id, address string) {
	p := r.knownPlace(id)
	if p.configured == "" || id == r.id {
		return
	}
	if p.found = address; address == p.configured {
		p.found = ""
	}
	r.places.mu.Lock()
	defer r.places.mu.Unlock()
	r.places.last[id] = p
}

// CheckAnswers returns nil if a member responds before ctx ends, and large packets reach it. It keeps the connection for the
// next check, because a TLS handshake each time would be most of the work of an idle group.
func (r *Replica) CheckAnswers(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.DialTimeout)
	defer cancel()
	ask := func(c *link.TermConn) error {
		_, err := c.Ask(r.timeLeft(ctx))
		if err != nil {
			_ = c.Close()
		} else if other, had := r.checking.Swap(id, c); had {
			_ = other.(*link.TermConn).Close()
		}
		return err
	}
	if kept, had := r.checking.LoadAndDelete(id); had && ask(kept.(*link.TermConn)) == nil {
		return r.checkStalls(id)
	}
	c, err := r.layer.DialTerm(ctx, id, "")
	if err != nil {
		return err
	}
	if err := ask(c); err != nil {
		return err
	}
	return r.checkStalls(id)
}

// LearnAddressFromOther records a member's address that another member reports. What the
// member reports itself has priority.
func (r *Replica) LearnAddressFromOther(id, address string) {
	if r.knownPlace(id).found == "" {
		r.LearnAddress(id, address)
	}
}

// FoundAddresses returns, by id, the address of this member, and those of members that were
// found at another address than the configured one.
func (r *Replica) FoundAddresses() map[string]string {
	out := map[string]string{r.id: r.cfg.Advertise}
	for _, s := range r.servers() {
		if p := r.knownPlace(string(s.ID)); p.found != "" {
			out[string(s.ID)] = p.found
		}
	}
	return out
}

// knownPlace returns what is known now about a member's address. A removed member keeps its
// last address, because raft still has to reach it.
func (r *Replica) knownPlace(id string) place {
	var configured string
	if r.raftNode() != nil {
		for _, s := range r.servers() {
			if string(s.ID) == id {
				configured = string(s.Address)
			}
		}
	}
	r.places.mu.Lock()
	defer r.places.mu.Unlock()
	p := r.places.last[id]
	if configured != "" && configured != p.configured {
		if !strings.HasPrefix(configured, placeless) {
			p.found = ""
		}
		p.configured = configured
		if r.places.last == nil {
			r.places.last = map[string]place{}
		}
		r.places.last[id] = p
	}
	return p
}
