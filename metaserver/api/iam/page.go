package iam

import (
	"encoding/base64"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// The sizes of a page, as in AWS.
	defaultItems, maxItems = 100, 1000
	// maxReads bounds the reads that fill one page of a filtered listing. IAM allows a short page that is not the last.
	maxReads = 20
)

// page is the part of a listing that a request asks for.
type page struct {
	// after is the sort key after which the page starts, so changes between two requests neither repeat nor skip items.
	after string
	size  int
}

func (r *request) page() (page, error) {
	after, err := base64.RawURLEncoding.DecodeString(r.params["Marker"])
	if err != nil {
		return page{}, awsquery.Invalid("the Marker must come from a previous response; list again from the start")
	}
	size, err := r.params.Int("MaxItems", 1, maxItems, defaultItems)
	return page{string(after), size}, err
}

// endPage adds the pagination fields IsTruncated and Marker to a result. next is empty on the last page.
func endPage(result object, next string) object {
	if next == "" {
		return append(result, field{"IsTruncated", false})
	}
	return append(result, field{"IsTruncated", true}, field{"Marker", base64.RawURLEncoding.EncodeToString([]byte(next))})
}

// cutPage returns a page of a list that is in memory. It sorts the items by their positions, which are unique and not empty.
func cutPage[T any](p page, items []T, position func(T) string) (found []T, next string) {
	found = slices.DeleteFunc(slices.Clone(items), func(item T) bool { return position(item) <= p.after })
	slices.SortFunc(found, func(a, b T) int { return strings.Compare(position(a), position(b)) })
	if len(found) <= p.size {
		return found, ""
	}
	return found[:p.size], position(found[p.size-1])
}

// byName returns the sort key of a name: case-insensitive, with case only breaking ties.
func byName(name string) string { return strings.ToLower(name) + " " + name }

// readPage returns a page of the identities that q lists and keep accepts.
func (r *request) readPage(p page, q *pb.IdentityListRequest, keep func(*pb.Identity) bool) (found []*pb.Identity, next string, err error) {
	q.Owner, q.After = r.caller.Owner, []byte(p.after)
	for range maxReads {
		q.Limit = uint32(p.size - len(found))
		ans, err := r.service.List(r.ctx, q)
		if err != nil {
			return nil, "", err
		}
		for _, one := range ans.GetIdentities() {
			if keep(one) {
				found = append(found, one)
			}
		}
		if q.After = ans.GetNext(); len(q.After) == 0 || len(found) == p.size {
			break
		}
	}
	return found, string(q.After), nil
}

// hasPathPrefix reports whether an identity has the request's PathPrefix, if it has one.
func (r *request) hasPathPrefix(one *pb.Identity) bool {
	return strings.HasPrefix(one.GetPath(), r.params["PathPrefix"])
}
