package transfer

import (
	"context"
	"errors"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// DefaultParallelWithin is how many objects are copied or moved at the same time within the cluster. Their
	// requests are small, and cost less if many share one exchange and one sync of the log.
	DefaultParallelWithin = 256
	// maxLongCopies bounds how many of them have more than one page of blocks; the others wait. Each needs an
	// upload, and all uploads may be in one session.
	maxLongCopies = protocol.MaxUploadsPerSession / 2
)

// Below is what a command means by a folder of the cluster: all objects of a bucket whose names begin
// with Prefix and a "/". An empty prefix means all objects.
type Below struct{ Bucket, Prefix string }

func (b Below) start() string {
	if b.Prefix == "" {
		return ""
	}
	return strings.TrimSuffix(b.Prefix, "/") + "/"
}

func (b Below) contains(bucket, name string) bool {
	return bucket == b.Bucket && strings.HasPrefix(name, b.start())
}

// Within copies every object below one place of the cluster to another one, or moves it there. No bytes are
// moved. Each object is copied or moved as a whole, but not all of them at the same time.
//
// The work runs in this process and keeps no cursor, because the objects themselves show what is left. A moved
// object is gone from the first place, and a copy skips objects that are the same at the other place. So a second
// run does only the rest, and whatever has changed since the first. The summary is also valid with an error.
func Within(ctx context.Context, cfg Config, from, to Below, moves bool) (Summary, error) {
	direction := "copy"
	if moves {
		direction = "move"
	}
	m, err := newMover(cfg, direction)
	if err != nil {
		return Summary{}, err
	}
	w := within{mover: m, from: from, to: to, moves: moves, long: make(chan struct{}, maxLongCopies)}
	if err := w.checkPlaces(ctx); err != nil {
		return m.summarize(err)
	}
	return m.summarize(runWorkers(ctx, m, func(emit func(pair) error) error { return w.listPairs(ctx, emit) }, w.transferPair))
}

// within is one run of Within.
type within struct {
	*mover
	from, to Below
	moves    bool
	// long has one element for each running copy that counts for maxLongCopies.
	long chan struct{}
}

// pair is an object to copy or move. there is the object that has the new name already. It is nil if there is
// none, and in a move.
type pair struct {
	source client.Object
	there  *client.Object
}

func (w within) newName(old string) string {
	return w.to.start() + strings.TrimPrefix(old, w.from.start())
}

// checkPlaces refuses the run if a new name would be below the source. The object could replace one that has not
// had its turn, and a second run would take it for a source.
func (w within) checkPlaces(ctx context.Context) error {
	if w.from.contains(w.to.Bucket, w.to.start()) {
		return protocol.Errorf(protocol.InvalidArgument, "the target is the source or below it, so old and new names could be mixed up; use another place in between")
	}
	if !w.to.contains(w.from.Bucket, w.from.start()) {
		return nil
	}
	// From x/y/ up to x/, only the names below x/y/y/ stay below the source.
	twice := w.from.start() + strings.TrimPrefix(w.from.start(), w.to.start())
	if protocol.CheckPrefix(twice) != nil {
		return nil // no name is so long
	}
	first := newListing(w.Client.List(ctx, w.from.Bucket, client.WithPrefix(twice), client.WithPageSize(1)))
	defer first.stop()
	entry, err, found := first.next()
	if err != nil || !found {
		return err
	}
	return w.checkNewName(entry.Name)
}

func (w within) checkNewName(old string) error {
	if name := w.newName(old); w.from.contains(w.to.Bucket, name) {
		return protocol.Errorf(protocol.InvalidArgument, "%s would become %s, which is below the source too, so old and new names could be mixed up; use another place in between", protocol.Quote(old), protocol.Quote(name))
	}
	return nil
}

// listPairs emits the objects below the source in the order of their names.
func (w within) listPairs(ctx context.Context, emit func(pair) error) error {
	have := newListing(w.Client.List(ctx, w.to.Bucket, client.WithPrefix(w.to.start())))
	defer have.stop()
	found := false
	for entry, err := range w.Client.List(ctx, w.from.Bucket, client.WithPrefix(w.from.start())) {
		if err != nil {
			return err
		}
		found = true
		p, name := pair{source: entry.Object}, w.newName(entry.Name)
		if name == "" {
			w.noteLoss(entry.Name, "stays where it is: a bucket cannot have the permission bits of a folder")
			continue
		}
		if !w.moves {
			if p.there, err = have.find(name); err != nil {
				return err
			}
		}
		if err := emit(p); err != nil {
			return err
		}
	}
	if !found {
		return protocol.Errorf(protocol.NotFound, "no object begins with %s", protocol.Quote(w.from.Bucket+"/"+w.from.start()))
	}
	return nil
}

// transferPair copies or moves one object, unless its copy exists.
func (w within) transferPair(ctx context.Context, p pair) (name string, err error) {
	name = p.source.Name
	// The object may be newer than the look that checkPlaces took.
	if err := w.checkNewName(name); err != nil {
		return name, err
	}
	if p.there != nil && isCopy(ctx, w.Client, p.source, *p.there) {
		w.skipped.Add(1)
		return name, nil
	}
	if p.source.Blocks > protocol.MaxBlocksPerPage {
		w.long <- struct{}{}
		defer func() { <-w.long }()
	}
	do := w.Client.Copy
	if w.moves {
		do = w.Client.Move
	}
	var o client.Object
	err = retry(ctx, func() (err error) {
		for range maxAttempts {
			o, err = do(ctx, client.Source{Bucket: w.from.Bucket, Name: name}, w.to.Bucket, w.newName(name))
			if !errors.Is(err, client.ErrChanged) { // somebody has replaced the object meanwhile
				break
			}
		}
		return err
	})
	if errors.Is(err, client.ErrNotFound) {
		return name, nil // somebody has deleted it, or an attempt without an answer has moved it
	}
	if err == nil {
		w.bytes.Add(o.Size)
		w.Progress.Add(int(o.Size))
	}
	return name, countDone(&w.files, err)
}
