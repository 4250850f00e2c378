package restore

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/internal/backup/importrecord"
	"github.com/ashlar/ashlar/protocol"
)

// An import has the same two cursors as one from an S3 store, so doctor, replicate and `import --forget` know it.
const (
	settingsCursor   = protocol.ImportCursor + "an export"
	unfinishedCursor = protocol.UnfinishedImportCursor + "an export"
	recordFormat     = 1
)

// record is what the cluster remembers about imports of exports into a bucket. Its JSON is the value of settingsCursor.
type record struct {
	Format int `json:"format"`
	// Pending names the settings that the cluster has refused. A later import tries them again.
	Pending []string `json:"pending,omitempty"`
	// Prefixes is the hash of the prefixes that unfinishedCursor is about, if they are those of one command. That cursor
	// has only their common part.
	Prefixes string `json:"prefixes,omitempty"`

	earlier  importrecord.Record
	versions map[string]client.Version
}

func (b *bucket) beginRecord(ctx context.Context) error {
	if b.DryRun {
		return nil
	}
	cursors, err := b.Client.Cursors(ctx, b.name)
	if err != nil {
		return err
	}
	r := record{Format: recordFormat, earlier: importrecord.Record{Ended: true}, versions: map[string]client.Version{}}
	for _, c := range cursors {
		switch r.versions[c.Name] = c.Version; c.Name {
		case unfinishedCursor:
			r.earlier = importrecord.Decode(c.Value)
		case settingsCursor:
			if json.Unmarshal(c.Value, &r) != nil || r.Format != recordFormat {
				return protocol.Errorf(protocol.Unsupported, "a newer release has imported into this bucket; use that release")
			}
		}
	}
	coversEarlier := r.earlier.IsClean() || r.Prefixes == b.hashPrefixes() ||
		slices.ContainsFunc(b.prefixes, func(p string) bool { return strings.HasPrefix(string(r.earlier.Prefix), placeOf(p).Prefix) })
	if r.Prefixes = ""; coversEarlier {
		r.Prefixes = b.hashPrefixes()
	}
	b.record = r
	return b.storeRecord(ctx, b.scope().Join(r.earlier))
}

// scope returns the record of an unfinished import of the chosen prefixes.
func (b *bucket) scope() importrecord.Record {
	first, last := startOf(b.prefixes[0]), startOf(b.prefixes[len(b.prefixes)-1])
	return importrecord.Record{Prefix: []byte(first)}.Join(importrecord.Record{Prefix: []byte(last)})
}

func (b *bucket) endRecord(ctx context.Context) error {
	if b.record.versions == nil {
		return nil
	}
	r := b.scope()
	r.Ended, r.Problems, r.Example = true, b.progress.Problems, b.firstProblem
	if b.record.Prefixes == "" {
		r = r.Join(b.record.earlier)
	}
	return b.storeRecord(ctx, r)
}

func (b *bucket) storeRecord(ctx context.Context, r importrecord.Record) error {
	if err := b.storePending(ctx); err != nil {
		return err
	}
	if r.IsClean() {
		return b.moveCursor(ctx, client.CursorMove{Name: unfinishedCursor, Remove: true})
	}
	return b.moveCursor(ctx, client.CursorMove{Name: unfinishedCursor, Value: r.Encode()})
}

func (b *bucket) storePending(ctx context.Context) error {
	value, err := json.Marshal(b.record)
	if err != nil {
		return err
	}
	return b.moveCursor(ctx, client.CursorMove{Name: settingsCursor, Value: value})
}

func (b *bucket) moveCursor(ctx context.Context, move client.CursorMove) error {
	move.From = b.record.versions[move.Name]
	moved, err := carry.MoveCursor(ctx, b.Client, b.name, move)
	if errors.Is(err, client.ErrChanged) {
		return b.secondImportError()
	} else if err == nil {
		b.record.versions[move.Name] = moved
	}
	return err
}

func (b *bucket) secondImportError() error {
	return protocol.Errorf(protocol.Changed, "another import or an operator writes to bucket %s at the same time; wait until that has ended", b.name)
}
