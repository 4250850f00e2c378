package s3

import (
	"cmp"
	"context"
	"iter"
	"strings"

	"github.com/ashlar/ashlar/internal/s3/slashes"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// What a client has stored as /a/b, a listing of /a/ must show, also where the object is a/b. Otherwise a backup program
// takes its files for missing. So a prefix is resolved as a name is. If one listing cannot show all, it is refused.

// maxProbedFolders bounds the search for a folder of a new name that the client may list.
const maxProbedFolders = 8

// listedForm is the result of resolvePrefix.
type listedForm struct {
	// long is the client's prefix, and short the one that is listed in its place. Both are empty if they are the same.
	long, short string
	// refusal is for a client that may list.
	refusal error
}

// spell returns a listed name as the client knows it. Clients cut their prefix off.
func (f listedForm) spell(name string) string {
	if rest, found := strings.CutPrefix(name, f.short); found {
		return f.long + rest
	}
	return name
}

// resolvePrefix rewrites the query of a listing whose prefix begins with a slash, in a bucket that drops slashes.
func (q *request) resolvePrefix() error {
	r := q.asAction()
	long, short := r.Name, slashes.Shorten(r.Name)
	if long == short {
		// As the whole bucket, it would let `rm --recursive BUCKET/$EMPTY/` delete everything.
		if q.slashes.rule == slashes.Dropped {
			q.listed.refusal = refuse("InvalidArgument", "this bucket stores names without their leading slashes, so the prefix "+
				protocol.Quote(long)+" would miss them; list without a prefix")
		}
		return nil
	}
	// With the gateway's rights, the choice would reveal names letter by letter.
	firstLong, _, errLong := q.findFirstForClient(q.listingOf(long))
	firstShort, mayListShort, errShort := q.findFirstForClient(q.listingOf(short))
	folders := slashes.Folders(long)
	if firstLong != "" && !mayListShort && errShort == nil && len(folders) > 0 { // The client may still write there.
		firstShort, _, errShort = q.findFirstName(q.listingOf(slashes.Shorten(folders[0])))
	}
	// In a bucket of release 0.6, /log finds /logs/, and has nothing to do with logo.png.
	mayMeanBoth := len(folders) > 0 || q.slashes.rule == slashes.Dropped
	switch err := cmp.Or(errLong, errShort); {
	case err != nil:
		return err
	case firstLong != "" && firstShort != "" && mayMeanBoth:
		q.listed.refusal = refuse("InvalidBucketState", "the prefix means names that begin with "+protocol.Quote(long)+" and with "+protocol.Quote(short)+
			", which one listing cannot show; merge the folders with `ashlar mv -r`, as `ashlar doctor` says, or list without a prefix")
		return nil
	case firstLong != "":
		return nil
	case firstShort == "":
		if keeps, err := q.keepsNewName(r); keeps || err != nil {
			return err
		}
	}
	q.listed = listedForm{long: long, short: short}
	for _, name := range []string{"prefix", "marker", "start-after", "key-marker"} {
		if rest, found := strings.CutPrefix(q.query.Get(name), long); found {
			q.query.Set(name, short+rest)
		} else if q.query.Has(name) {
			q.query.Set(name, slashes.Shorten(q.query.Get(name)))
		}
	}
	return nil
}

// keepsNewName reports whether the unused long name in r stays long, because its neighbours are. Release 0.6 kept all
// slashes, and the policies and lifecycle rules of its buckets name them.
func (q *request) keepsNewName(r access.Request) (bool, error) {
	first, mayList, err := q.findFirstName(q.listingOf("/"))
	hasNoLongNames := mayList && first == ""
	if err != nil || hasNoLongNames {
		return false, err
	}
	folders := slashes.Folders(r.Name)
	for _, folder := range folders[:min(len(folders), maxProbedFolders)] {
		long, mayList, err := q.findFirstName(q.listingOf(folder))
		if err != nil {
			return false, err
		}
		if !mayList {
			continue
		}
		if short, _, err := q.findFirstName(q.listingOf(slashes.Shorten(folder))); err != nil || short != "" {
			return false, err
		}
		if long != "" {
			return true, nil
		}
		break
	}
	if first == "" || q.slashes.rule == slashes.Dropped {
		return false, nil
	}
	return isFound(q.decideInstead(r)) // A key may have only the short name.
}

// listingOf returns a listing of the request's bucket. For a listing of versions, it also has deleted names.
func (q *request) listingOf(prefix string) access.Request {
	r := access.Request{Action: access.ListBucket, Bucket: q.bucket, Name: prefix}
	if q.operation.action == access.ListBucketVersions {
		r.Action = access.ListBucketVersions
	}
	return r
}

// findFirstName returns the first name of the listing r, or "". It asks on behalf of the client
// if the gateway has no operator rights, or if a Deny for everybody keeps it out.
func (q *request) findFirstName(r access.Request) (name string, mayList bool, err error) {
	ctx := asGateway(q.ctx())
	rights, err := q.gateway.privileges.find(ctx, q.gateway.client)
	if err == nil && rights.isOperator {
		name, mayList, err = q.listFirst(ctx, r)
	}
	if err != nil || mayList {
		return name, mayList, err
	}
	return q.findFirstForClient(r)
}

func (q *request) findFirstForClient(r access.Request) (name string, mayList bool, err error) {
	ctx, err := q.serving(r)
	if err != nil || !q.key.allows(List, r.Bucket, r.Name) {
		return "", false, err
	}
	return q.listFirst(ctx, r)
}

func (q *request) listFirst(ctx context.Context, r access.Request) (name string, mayList bool, err error) {
	if protocol.CheckName(r.Name) != nil {
		return "", true, nil
	}
	p := pageQuery{bucket: r.Bucket, listQuery: listQuery{prefix: r.Name, limit: 1}, withVersions: r.Action == access.ListBucketVersions}
	if q.operation.action.IsListing() && q.query.Get("delimiter") == "/" { // A policy may require it.
		p.delimiter = "/"
	}
	if view := q.gateway.cfg.Move.View(r.Bucket); view != nil {
		defer view.Close()
		name, err = q.gateway.findFirstMoving(ctx, view, p)
	} else {
		name, err = takeFirstName(p.list(ctx, q.gateway.client))
	}
	mayList, err = isFound(err)
	return name, mayList, err
}

func takeFirstName[E interface{ Key() string }](listing iter.Seq2[E, error]) (string, error) {
	for e, err := range listing {
		if err != nil {
			return "", err
		}
		if e.Key() != "/" { // Some file systems store this name for the bucket itself.
			return e.Key(), nil
		}
	}
	return "", nil
}
