package api

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A pagination cursor is a name, so it must be one that the caller may see. A page therefore skips any number of hidden
// names, and ends at a visible one.

// bucketPager reads a list of buckets, whose entries are of the type E.
type bucketPager[E any] struct {
	read  func(after string, limit uint32) (entries []E, next string, err error)
	name  func(E) string
	shows func(E) (bool, error)
}

// page returns the next page of the bucket listing, without hidden entries. next is set only if another visible entry
// follows.
func (p bucketPager[E]) page(ctx context.Context, after string, limit uint32) (page []E, next string, err error) {
	limit = min(cmp.Or(limit, protocol.MaxListPage), protocol.MaxListPage)
	for step := limit + 1; ctx.Err() == nil; step *= 2 {
		step = min(step, protocol.MaxListPage)
		var entries []E
		if entries, after, err = p.read(after, step); err != nil {
			return nil, "", err
		}
		for _, e := range entries {
			switch isShown, err := p.shows(e); {
			case err != nil:
				return nil, "", err
			case isShown && len(page) == int(limit):
				return page, p.name(page[limit-1]), nil
			case isShown:
				page = append(page, e)
			}
		}
		if after == "" {
			return page, "", nil
		}
	}
	return nil, "", ctx.Err()
}

func itself(name string) string { return name }

// seesName reports whether the caller's own permissions let it see a bucket's name.
func (d *decider) seesName(bucket string) (bool, error) {
	rules, err := d.rulesOf(bucket)
	return err == nil && d.caller.Sees(bucket, rules.Owner) && !d.isHiddenInMinIO(bucket), err
}

// listBucketNames responds to a listing of objects that names no bucket.
func (d *decider) listBucketNames(r state.Reader, q *pb.ListRequest) (ans *pb.ListAnswer, err error) {
	pager := bucketPager[string]{name: itself}
	pager.read = func(after string, limit uint32) (_ []string, _ string, err error) {
		ans, err = state.ListObjects(r, &pb.ListRequest{Prefix: q.GetPrefix(), Delimiter: q.GetDelimiter(), After: after, Limit: limit, At: q.GetAt()})
		return ans.GetPrefixes(), ans.GetNext(), err
	}
	pager.shows = func(bucket string) (bool, error) {
		if bucket == protocol.BackupBucket {
			return false, nil
		}
		return d.seesName(bucket)
	}
	err = d.run(r, func() error {
		names, next, err := pager.page(d, q.GetAfter(), q.GetLimit())
		if err == nil {
			ans.Prefixes, ans.Next = names, next
		}
		return err
	})
	return ans, err
}

// listTrashedBuckets responds to a request for the buckets that have a trash.
func (d *decider) listTrashedBuckets(r state.Reader, q *pb.TrashListRequest) (ans *pb.TrashListAnswer, err error) {
	pager := bucketPager[string]{name: itself}
	pager.read = func(after string, limit uint32) (_ []string, _ string, err error) {
		ans, err = state.ListTrash(r, &pb.TrashListRequest{Prefix: q.GetPrefix(), After: after, Limit: limit})
		return ans.GetPrefixes(), ans.GetNext(), err
	}
	pager.shows = func(bucket string) (sees bool, err error) {
		err = d.inPast(bucket, nil, func() (err error) {
			sees, err = d.seesName(bucket)
			return err
		})
		if isRefusal(err) || protocol.KindOf(err) == protocol.KindOf(state.FormerPastError(bucket)) {
			return false, nil
		}
		return sees, err
	}
	err = d.run(r, func() error {
		names, next, err := pager.page(d, q.GetAfter(), q.GetLimit())
		if err == nil {
			ans.Prefixes, ans.Next = names, next
		}
		return err
	})
	return ans, err
}

// listObjects is state.ListObjects with a cursor that leaks no hidden name. A point-in-time listing can stop at a name
// that it has skipped: one inside a folder, or one that is newer than the published snapshot.
func (d *decider) listObjects(r state.Reader, q *pb.ListRequest) (*pb.ListAnswer, error) {
	// A gateway builds its own pagination cursors, so a hidden name in this cursor never reaches its S3 client.
	knowsAll := d.caller.via != nil || d.caller.IsOperator() || q.GetAt() != nil && q.GetDelimiter() == ""
	for d.Err() == nil {
		ans, err := state.ListObjects(r, q)
		if err != nil || knowsAll || ans.GetNext() == "" {
			return ans, err
		}
		names := slices.Clone(ans.GetPrefixes())
		if n := len(ans.GetObjects()); n > 0 {
			names = append(names, ans.Objects[n-1].GetName())
		}
		if len(names) > 0 {
			ans.Next = slices.Max(names)
			return ans, nil
		}
		q.After = ans.GetNext()
	}
	return nil, d.Err()
}

// roundStart returns where a listing may begin. A listing that starts after a name inside a folder shows that folder
// only if it has a later name. A caller that may not list the folder could thus probe its names letter by letter, so
// its listing starts after the whole folder.
func (d *decider) roundStart(listing access.Request, delimiter, after string) (string, error) {
	rest, isBelow := strings.CutPrefix(after, listing.Name)
	folder, inside, _ := strings.Cut(rest, delimiter)
	if !isBelow || delimiter == "" || inside == "" || listing.Bucket == "" {
		return after, nil
	}
	listing.Name += folder + delimiter
	if err := d.require(listing); !isRefusal(err) {
		return after, err
	}
	return listing.Name, nil
}
