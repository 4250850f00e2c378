package apply

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/health/setuprecord"
	"github.com/ashlar/ashlar/protocol"
)

// What sources have declared is kept in empty objects of protocol.GatewayBucket, so it can be read and written while
// blockservers are down. Each entry has one, whose user metadata maps its settings to statements:
//
//	setup/~declared/LIST/KIND/OWNER/NAME    SETTING: DIGEST-OF-THE-VALUE@DIGEST-OF-THE-SOURCE
//
// Only operators may use names that begin with setuprecord.Prefix, and the tilde sorts these after the machines' records.
const (
	memoryPrefix = setuprecord.Prefix + "~declared/"
	// parallelRecords is how many records are written at once, and recordTimeout how long each may take.
	parallelRecords = 16
	recordTimeout   = 5 * time.Second
)

// Entry names something that a source declares. The Name of a key is its id, and that of an identity is in lower case.
type Entry struct{ Kind, Owner, Name string }

// line names one setting of an entry.
type line struct {
	Entry
	setting string
}

// statement is what a source has said in a line.
type statement struct{ value, source string }

func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x", sum[:8])
}

// statements is one list of records. Unless it was loaded, it has no name, and stays empty.
type statements struct {
	name    string
	records map[Entry]map[string]string
	changed map[Entry]bool
}

func (s *statements) load(ctx context.Context, c *client.Client, name string) error {
	prefix, records := memoryPrefix+name+"/", map[Entry]map[string]string{}
	for o, err := range c.List(ctx, protocol.GatewayBucket, client.WithPrefix(prefix)) {
		if errors.Is(err, client.ErrNoSuchBucket) {
			break
		}
		if err != nil {
			return err
		}
		if parts := strings.SplitN(strings.TrimPrefix(o.Name, prefix), "/", 3); len(parts) == 3 {
			owner, _ := url.PathUnescape(parts[1]) // save has escaped it.
			records[Entry{parts[0], owner, parts[2]}] = o.UserMetadata
		}
	}
	*s = statements{name, records, map[Entry]bool{}}
	return nil
}

func (s *statements) get(l line) statement {
	value, source, _ := strings.Cut(s.records[l.Entry][l.setting], "@")
	return statement{value, source}
}

// set forgets the line if said is zero.
func (s *statements) set(l line, said statement) {
	if s.name == "" || s.get(l) == said {
		return
	}
	if s.records[l.Entry] == nil {
		s.records[l.Entry] = map[string]string{}
	}
	s.changed[l.Entry] = true
	s.records[l.Entry][l.setting] = said.value + "@" + said.source
	if said.value == "" {
		delete(s.records[l.Entry], l.setting)
	}
}

func (s *statements) listLines() (all []line) {
	for e, settings := range s.records {
		for setting := range settings {
			all = append(all, line{e, setting})
		}
	}
	return all
}

func (s *statements) save(ctx context.Context, c *client.Client) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelRecords)
	for e := range s.changed {
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, recordTimeout)
			defer cancel()
			name := memoryPrefix + s.name + "/" + e.Kind + "/" + url.PathEscape(e.Owner) + "/" + e.Name
			if len(s.records[e]) > 0 {
				_, err := c.Put(ctx, protocol.GatewayBucket, name, strings.NewReader(""), client.WithUserMetadata(s.records[e]))
				return err
			}
			if err := c.Delete(ctx, protocol.GatewayBucket, name); !errors.Is(err, client.ErrNotFound) {
				return err
			}
			return nil
		})
	}
	return group.Wait()
}
