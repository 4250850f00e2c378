package transfer

import (
	"context"
	"iter"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/protocol"
)

// listSource lists the objects below from. If there is none, it yields NotFound: a source that is
// missing must never look like one that is empty.
func (m *mover) listSource(ctx context.Context, from location.Object, opts ...client.Option) iter.Seq2[client.Entry, error] {
	return func(yield func(client.Entry, error) bool) {
		found := false
		for e, err := range m.Client.List(ctx, from.Bucket, append(opts, client.WithPrefix(from.Below()), client.At(m.At))...) {
			if found = true; !yield(e, err) {
				return
			}
		}
		if !found {
			yield(client.Entry{}, protocol.Errorf(protocol.NotFound, "no object begins with %s/%s", from.Bucket, from.Below()))
		}
	}
}

// checkAny returns NotFound if there is no object below from.
func (m *mover) checkAny(ctx context.Context, from location.Object) (err error) {
	for _, err = range m.listSource(ctx, from, client.WithPageSize(1)) {
		break
	}
	return err
}

// visitSource calls fn for each object below from that the filter includes. name is without the prefix.
func (m *mover) visitSource(ctx context.Context, from location.Object, fn func(name string, o client.Object) error) error {
	prefix := from.Below()
	for e, err := range m.listSource(ctx, from) {
		if name := strings.TrimPrefix(e.Name, prefix); err == nil && m.Filter.Includes(name) {
			err = fn(name, e.Object)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// listTarget lists the objects below to, whose bucket need not exist yet. extra, which may be nil, is called for those
// that the filter includes and that the caller does not look up. The folder's own marker object is not extra.
func (m *mover) listTarget(ctx context.Context, to location.Object, extra func(client.Object) error) *listing {
	prefix := to.Below()
	l := newListing(m.Client.List(ctx, to.Bucket, client.WithPrefix(prefix), client.AcceptIncomplete()))
	if extra != nil {
		l.passed = func(o client.Object) error {
			if o.Name == prefix || !m.Filter.Includes(strings.TrimPrefix(o.Name, prefix)) {
				return nil
			}
			return extra(o)
		}
	}
	return l
}

// listing finds objects by name in a listing of the cluster. The caller asks for names in
// the order of the listing, so only one page is in memory.
type listing struct {
	next func() (client.Entry, error, bool)
	stop func()
	// passed, if set, is called for each listed object that is skipped without having been returned by find.
	passed func(client.Object) error
	// at is the current entry of the listing. waits means that find has not returned it yet, and ended that the listing
	// is exhausted.
	at    client.Entry
	waits bool
	ended bool
}

func newListing(entries iter.Seq2[client.Entry, error]) *listing {
	next, stop := iter.Pull2(entries)
	return &listing{next: next, stop: stop}
}

// find returns the object with this name, or nil. Each name must sort after the previous
// one.
func (l *listing) find(name string) (*client.Object, error) {
	for !l.ended && (l.at.Name == "" || l.at.Name < name) {
		if err := l.advance(); err != nil {
			return nil, err
		}
	}
	if l.ended || l.at.Name != name {
		return nil, nil
	}
	have := l.at.Object
	l.waits = false
	return &have, nil
}

// has is like find. For a name that ends in "/", an object below it counts too.
func (l *listing) has(name string) (bool, error) {
	o, err := l.find(name)
	return o != nil || strings.HasSuffix(name, "/") && strings.HasPrefix(l.at.Name, name), err
}

// finish reads the rest of the listing, and calls l.passed for each remaining object.
func (l *listing) finish() (err error) {
	for err == nil && l.passed != nil && !l.ended {
		err = l.advance()
	}
	return err
}

func (l *listing) advance() error {
	if l.waits && l.passed != nil {
		if err := l.passed(l.at.Object); err != nil {
			return err
		}
	}
	entry, err, more := l.next()
	l.at, l.waits, l.ended = entry, more, !more
	return err
}
