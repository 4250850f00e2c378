package browse

import (
	"cmp"
	"errors"
	"net/url"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/protocol"
)

type objectsView struct {
	place
	// Prefix is the folder being listed. Query restricts the listing to names in it that start with this text.
	Prefix, Query string
	// Conditions holds the criteria of a recursive search of the folder.
	Conditions  map[string]string
	AllVersions bool
	// Sort is the requested order, as in sortColumns. It is empty for the cluster's own order, by name.
	Sort             string
	IsTooLargeToSort bool

	Rows  []objectRow
	Pager web.Pager
	// Reached is the last object name scanned, if the scan ran out of time before it had filled the page.
	Reached string
	// Refusal says why the key may not list the folder, and Mistake why the search is invalid.
	Refusal, Mistake string
	OwnFolders       []string
	Usage            *client.Usage
	Jobs             []jobRow
}

type objectRow struct {
	client.VersionEntry
	// Text is the name without the folder of the page.
	Text string
}

// Item is the row as the value of a form's field.
func (row objectRow) Item() string {
	return item{Name: row.Key(), IsFolder: row.IsPrefix(), Version: row.Version}.encode()
}

// Icon is the name of the row's icon.
func (row objectRow) Icon() string {
	switch {
	case row.IsPrefix():
		return "folder"
	case mediaOf(row.Object).Kind == "image":
		return "image"
	}
	return "file"
}

// Everything returns the form value that selects the page's whole folder.
func (v objectsView) Everything() string { return item{Name: v.Prefix, IsFolder: true}.encode() }

// Pattern is the value of the filter Name that finds the names which contain the query.
func (v objectsView) Pattern() string {
	if hasWildcard(v.Query) {
		return containing(v.Query)
	}
	return v.Query
}

func hasWildcard(text string) bool { return strings.ContainsAny(text, "*?") }

// containing returns the pattern for names that contain text, also in a folder below the one that is searched.
func containing(text string) string {
	return "**" + strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`).Replace(text) + "**"
}

// Filter encodes the search and the order of the page, so that a form can return to them (selection.Back).
func (v objectsView) Filter() string {
	pairs := []string{"q", v.Query, "sort", v.Sort}
	for name, text := range v.Conditions {
		pairs = append(pairs, name, text)
	}
	return strings.TrimPrefix(web.URL("", pairs...), "?")
}

func listObjects(r *web.Request) error {
	p, err := openObjects(r)
	if err != nil {
		return err
	}
	v := objectsView{place: p, Prefix: param(r, "prefix"), Query: param(r, "q"), Conditions: map[string]string{}}
	for _, name := range query.Conditions {
		if text := param(r, name); text != "" && !p.IsFrozen() {
			v.Conditions[name] = text
		}
	}
	v.AllVersions = param(r, "versions") != "" && !p.IsFrozen() && len(v.Conditions) == 0
	read := v.readRows
	if order := param(r, "sort"); order != "" && order != "name" && v.canSort() {
		v.Sort, read = order, v.readSortedRows
	}
	switch err := read(r); {
	case isRefusal(err):
		v.Refusal, v.OwnFolders = protocol.AsError(err).Detail, listOwnFolders(r, p.Bucket)
	case len(v.Conditions) > 0 && (errors.Is(err, client.ErrInvalidArgument) || errors.Is(err, client.ErrNotAdopted)):
		v.Mistake = protocol.AsError(err).Detail
	case err != nil:
		return err
	case len(v.Rows) == 0 && p.At == "" && p.Settings.State == client.BucketAbsent:
		return noSuchBucket(p.Bucket)
	}
	if !p.IsFrozen() && v.Refusal == "" {
		if err := v.readActivity(r); err != nil {
			return err
		}
	}
	return p.render(r, "objects.html", "objects", v)
}

func (v *objectsView) readActivity(r *web.Request) (err error) {
	if u, err := r.Client.Usage(r.Context(), v.Bucket); err == nil {
		v.Usage = &u
	} else if !isRefusal(err) {
		return err
	}
	v.Jobs, err = listJobs(r, v.Bucket)
	return err
}

// isOwnMarker reports whether e is the empty object that exists only to make the page's folder appear in listings.
func (v *objectsView) isOwnMarker(e client.Entry) bool { return e.Key() == v.Prefix && e.Size == 0 }

func (v *objectsView) addRow(e client.VersionEntry) {
	v.Rows = append(v.Rows, objectRow{e, cmp.Or(strings.TrimPrefix(e.Key(), v.Prefix), baseOf(e.Key()))})
}

func (v *objectsView) readRows(r *web.Request) error {
	entries, more, err := v.readEntries(r)
	for _, e := range entries {
		if v.AllVersions || !v.isOwnMarker(e.Entry) {
			v.addRow(e)
		}
	}
	switch {
	case more && v.AllVersions:
		v.Pager = r.Pager(entries[web.PageRows-1].Key(), entries[web.PageRows-1].Position())
	case more:
		v.Pager = r.Pager(entries[web.PageRows-1].Key())
	case v.Reached != "":
		v.Pager = r.Pager(v.Reached)
	default:
		v.Pager = r.Pager()
	}
	return err
}

func (v *objectsView) readEntries(r *web.Request) (entries []client.VersionEntry, more bool, err error) {
	ctx, after := r.Context(), param(r, "after")
	opts := []client.Option{client.WithPrefix(v.Prefix + v.Query), client.StartAfter(after), client.WithPageSize(web.PageRows + 1)}
	opts = append(opts, client.AcceptIncomplete()) // The page itself says that the bucket is missing, or shows its job.
	switch {
	case v.Moving != nil:
		return v.Moving.ListFolder(ctx, v.Prefix+v.Query, after, web.PageRows)
	case v.AllVersions:
		return web.TakePage(r.Client.ListVersions(ctx, v.Bucket,
			append(opts, client.WithDelimiter("/"), client.StartAfterVersion(after, param(r, "after-version")))...))
	case len(v.Conditions) > 0:
		query, err := parseConditions(r.URL.Query())
		if err != nil {
			return nil, false, err
		}
		found, more, err := web.TakePage(r.Client.Find(ctx, v.Bucket, query, append(opts, limitScan(&v.Reached))...))
		for _, o := range found {
			entries = append(entries, client.VersionEntry{Entry: client.Entry{Object: o}})
		}
		return entries, more, err
	}
	listed, more, err := web.TakePage(r.Client.List(ctx, v.Bucket,
		append(opts, client.WithDelimiter("/"), client.At(v.Moment.Version), limitScan(&v.Reached))...))
	for _, e := range listed {
		entries = append(entries, client.VersionEntry{Entry: e})
	}
	return entries, more, err
}

// parseConditions parses the search form. A name without a wildcard matches as a substring.
func parseConditions(form url.Values) (q client.Query, err error) {
	now := time.Now()
	for _, condition := range query.Conditions {
		for _, text := range form[condition] {
			if text == "" {
				continue
			}
			if condition == "name" && !hasWildcard(text) {
				text = containing(text)
			}
			if err := query.AddCondition(&q, condition, text, now); err != nil {
				return q, protocol.Errorf(protocol.InvalidArgument, "%s: %s", strings.ReplaceAll(condition, "-", " "), protocol.AsError(err).Detail)
			}
		}
	}
	return q, nil
}

// createFolder stores an empty object whose name ends in a slash, as S3 clients do.
func createFolder(r *web.Request) error {
	bucket, name := r.PathValue("bucket"), strings.Trim(r.PostFormValue("name"), "/")
	if name == "" {
		return protocol.Errorf(protocol.InvalidArgument, "give the folder a name")
	}
	name = param(r, "prefix") + name + "/"
	_, err := r.Client.Put(r.Context(), bucket, name, strings.NewReader(""),
		client.IfAbsent(), client.InBucket(bucket, client.Version{}), withETag(newETagHash()))
	if err != nil && !errors.Is(err, client.ErrPreconditionFailed) {
		return err
	}
	return r.Done(web.BucketURL(bucket, "", "prefix", name), "Created the folder "+toastName(name))
}
