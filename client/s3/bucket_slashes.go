package s3

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/internal/statebucket"
	"github.com/ashlar/ashlar/internal/s3/slashes"
	"github.com/ashlar/ashlar/protocol/access"
)

const (
	// maxRuleWrites is enough, because other requests change a record at most twice.
	maxRuleWrites = 3
	// ruleTimeout bounds how long a read waits for the record, which it does not need.
	ruleTimeout = time.Second
)

// slashRecord is a bucket's record of package slashes.
type slashRecord struct {
	rule slashes.Rule
	// version is zero if there is no record.
	version client.Version
	// drops is the rule's result for this gateway.
	drops bool
}

func (q *request) findSlashRecord(bucket string) (slashRecord, error) {
	o, err := q.gateway.client.Stat(asGateway(q.ctx()), StateBucket, slashes.RecordPrefix+bucket)
	if found, err := isFound(err); !found {
		return slashRecord{drops: q.isLikeMinIO}, err
	}
	rule := slashes.Rule(o.UserMetadata[slashes.RecordKey])
	return slashRecord{rule, o.Version, rule.Drops(q.isLikeMinIO)}, nil
}

// recordSlashRule records how the request's name was resolved, before anything is stored under it.
func (q *request) recordSlashRule() error {
	isUpload := q.operation.action == access.PutObject
	switch {
	case q.operation.isDecidedLater: // It is not authorized yet.
	case isUpload && q.isShortened:
		return q.writeSlashRule(q.ctx(), slashes.Dropped)
	case isUpload && slashes.IsLong(q.name) && !q.slashes.drops:
		return q.writeSlashRule(q.ctx(), slashes.Kept)
	case q.isShortened && q.slashes.rule == slashes.Undecided:
		ctx, cancel := context.WithTimeout(q.ctx(), ruleTimeout)
		defer cancel()
		_ = q.writeSlashRule(ctx, slashes.DroppedInReads) // Reads also work while the cluster refuses writes.
	}
	return nil
}

func (q *request) writeSlashRule(ctx context.Context, rule slashes.Rule) error {
	record := q.slashes
	for range maxRuleWrites {
		if record.drops != q.slashes.drops {
			break
		}
		if record.rule == rule || record.rule == slashes.Dropped {
			return nil
		}
		if q.recalled { // Then nothing has authorized the request so far.
			if err := q.decide(); err != nil {
				return err
			}
		}
		condition := client.IfAbsent()
		if !record.version.IsZero() {
			condition = client.IfVersion(record.version)
		}
		_, err := q.gateway.client.Put(asGateway(ctx), StateBucket, slashes.RecordPrefix+q.bucket, strings.NewReader(""),
			client.WithUserMetadata(map[string]string{slashes.RecordKey: string(rule)}), condition)
		if errors.Is(err, client.ErrUnauthorized) { // A program has given its gateway a key for some buckets only.
			return nil
		}
		if !statebucket.IsGone(err) {
			return err
		}
		if record, err = q.findSlashRecord(q.bucket); err != nil {
			return err
		}
	}
	return refuse("ServiceUnavailable", "another gateway has just decided what a leading slash means in this bucket; try again")
}

// deleteSlashRecord deletes the record of an earlier bucket of this name. It has stayed in case that one is restored.
func (g *Gateway) deleteSlashRecord(ctx context.Context, bucket string, created client.Version) error {
	o, err := g.client.Stat(ctx, StateBucket, slashes.RecordPrefix+bucket)
	if found, err := isFound(err); !found || created.Less(o.Version) {
		return err
	}
	return statebucket.DeleteFound(ctx, g.client, o)
}
