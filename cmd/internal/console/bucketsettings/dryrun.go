package bucketsettings

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"iter"
	"strconv"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/setup/apply"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
)

const (
	// dryRunTime is how long a dry run scans before it shows partial results.
	dryRunTime = 10 * time.Second
	// listedExpiries bounds the items that a dry run names. Its totals count all.
	listedExpiries = 100
)

// review is the dry run state of a form for lifecycle rules.
type review struct {
	Bucket client.Bucket
	Days   int
	// Run is the result of the last dry run, or nil. Digest is the hash of the lifecycle rules that it evaluated.
	Run    *dryRun
	Digest string
	// IsRepeated says that the user has asked to save, but must look at a new dry run first.
	IsRepeated bool
	// Effects are those of apply.WarnOfRules. Deletes is set if a rule does more than hide objects.
	Effects    []string
	Deletes    bool
	isAccepted bool
}

type dryRun struct {
	Items  []expiry
	Totals report.ExpiryTotals
	Count  int
	// IsPartial is set if the dry run timed out before it had scanned the whole bucket.
	IsPartial bool
}

type expiry struct {
	client.Expiry
	Outcome string
}

// MayDelete reports whether the lifecycle rules might delete something, so that the user must confirm them.
func (d *dryRun) MayDelete() bool { return d.Count > 0 || d.IsPartial }

// reviewRules accepts the rules if they are those of the last dry run, and the user has confirmed the possible
// deletions. Otherwise it returns a new dry run.
func reviewRules(r *web.Request, s storedRules) (v review, err error) {
	stored, err := readRules(r)
	if err != nil {
		return v, err
	}
	if err := apply.ReadLifecyclePrefixes(s.Config, stored.Config.Rules...); err != nil {
		return v, err
	}
	encoded, err := lifecycle.Encode(s.Config, time.Time{})
	if err != nil {
		return v, err
	}
	digest := sha256.Sum256(encoded)
	v = review{Bucket: s.Bucket, Digest: hex.EncodeToString(digest[:]), IsRepeated: r.PostForm.Has("save")}
	v.Effects, v.Deletes = apply.WarnOfRules(s.Bucket, s.Config), apply.DeletesData(s.Bucket, s.Config)
	savesTried := v.IsRepeated && r.PostFormValue("tried") == v.Digest
	if savesTried && r.PostForm.Has("confirm") {
		v.isAccepted = true
		return v, r.Confirm(s.Bucket.Name)
	}
	if err := v.try(r, &s.Config); err != nil {
		return v, err
	}
	v.isAccepted = savesTried && !v.Run.MayDelete()
	return v, nil
}

// try performs a dry run of lifecycle rules. If rules is nil, it uses the bucket's stored rules.
func (v *review) try(r *web.Request, rules *lifecycle.Config) (err error) {
	days := cmp.Or(r.FormValue("days"), "0")
	if v.Days, err = strconv.Atoi(days); err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "the look-ahead of a dry run must be a number of days, not %s", protocol.Quote(days))
	}
	ctx, cancel := context.WithTimeout(r.Context(), r.Stretch(dryRunTime))
	defer cancel()
	hasTimedOut := func() bool { return ctx.Err() != nil && r.Context().Err() == nil }
	v.Run, err = countExpiries(r.Client.PreviewLifecycle(ctx, v.Bucket.Name, rules, v.Days), hasTimedOut)
	return err
}

// countExpiries returns a partial result if hasTimedOut explains the error that ends expiries.
func countExpiries(expiries iter.Seq2[client.Expiry, error], hasTimedOut func() bool) (*dryRun, error) {
	run := &dryRun{}
	for e, err := range expiries {
		if err != nil {
			run.IsPartial = hasTimedOut()
			if !run.IsPartial {
				return nil, err
			}
			break
		}
		run.Totals.Add(e)
		if run.Count++; run.Count <= listedExpiries {
			run.Items = append(run.Items, expiry{e, report.ExpiryAction(e)})
		}
	}
	return run, nil
}

func showDryRun(r *web.Request) error {
	b, err := readBucket(r)
	if err != nil {
		return err
	}
	v := review{Bucket: b, Deletes: true}
	if s, err := readRules(r); err == nil { // A dry run needs no permission to read the rules.
		v.Effects, v.Deletes = apply.WarnOfRules(b, s.Config), apply.DeletesData(b, s.Config)
	}
	if err := v.try(r, nil); err != nil {
		return err
	}
	return render(r, "dryrun.html", v)
}

// actionText spells out a result of report.ExpiryAction.
func actionText(action string) string {
	return cmp.Or(map[string]string{
		"object": "delete object", "hide": "add delete marker", "noncurrent": "delete old version", "marker": "remove delete marker",
		"upload": "abort upload", "locked": "kept by object lock", "held": "kept for a feed reader",
	}[action], action)
}
