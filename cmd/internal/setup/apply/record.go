package apply

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/health/setuprecord"
	"github.com/ashlar/ashlar/protocol"
)

// ListRemaining returns all that still differs from s, and changes nothing. A change that Ensure has skipped keeps its
// reason, because planning does not detect every refusal.
func (s *Setup) ListRemaining(ctx context.Context, c *client.Client, skipped []Change) ([]Change, error) {
	p, err := s.Plan(ctx, c)
	if err != nil {
		return nil, err
	}
	remaining := p.Changes()
	for i, change := range remaining {
		at := slices.IndexFunc(skipped, func(old Change) bool { return old.subject() == change.subject() })
		if at >= 0 && !isRefused(change) {
			remaining[i].Refused = "at the server's start, " + skipped[at].Refused
		}
	}
	return remaining, nil
}

// Record stores what differs from the setup of a machine, for `ashlar doctor`. It writes only if that has changed.
func Record(ctx context.Context, c *client.Client, machine string, remaining []Change) error {
	var differences []setuprecord.Difference
	for _, change := range remaining {
		reason := change.Refused
		change.Refused = ""
		differences = append(differences, setuprecord.Difference{Subject: change.subject(), What: change.String(), Reason: reason})
	}
	name, content := setuprecord.Prefix+machine, setuprecord.Encode(differences)
	stored, err := c.Stat(ctx, protocol.GatewayBucket, name)
	switch {
	case err != nil && !errors.Is(err, client.ErrNotFound):
		return err
	case stored.UserMetadata[setuprecord.Key] == content:
		return nil
	case content == "":
		return c.Delete(ctx, protocol.GatewayBucket, name)
	}
	_, err = c.Put(ctx, protocol.GatewayBucket, name, strings.NewReader(""), client.WithUserMetadata(map[string]string{setuprecord.Key: content}))
	return err
}

func (c Change) subject() string {
	return strings.Join(strings.Fields(c.Kind+" "+c.Name+" "+c.Setting), " ")
}
