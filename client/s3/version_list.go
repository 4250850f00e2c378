package s3

import (
	"encoding/xml"
	"net/http"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

type versionList struct {
	XMLName             xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ ListVersionsResult"`
	Name                string
	Prefix              string
	KeyMarker           string
	VersionIDMarker     string `xml:"VersionIdMarker"`
	NextKeyMarker       string `xml:",omitempty"`
	NextVersionIDMarker string `xml:"NextVersionIdMarker,omitempty"`
	Delimiter           string `xml:",omitempty"`
	MaxKeys             int
	EncodingType        string `xml:",omitempty"`
	IsTruncated         bool
	// Lines has each listedVersion and listedMarker. Clients such as mc take their order from the document.
	Lines          []any
	CommonPrefixes []listedPrefix
}

type listedVersion struct {
	XMLName xml.Name `xml:"Version"`
	listedObject
	VersionID string `xml:"VersionId"`
	IsLatest  bool
}

type listedMarker struct {
	XMLName      xml.Name `xml:"DeleteMarker"`
	Key          string
	VersionID    string `xml:"VersionId"`
	IsLatest     bool
	LastModified string
	Owner        *owner
}

// listVersions returns one page. Its marker names a position, so it does not matter whether that version still exists.
func (q *request) listVersions() error {
	l, err := q.readListQuery()
	if err != nil {
		return err
	}
	after, afterID := q.query.Get("key-marker"), q.query.Get("version-id-marker")
	page, more, err := q.listVersionPage(l, after, afterID)
	if more && err == nil {
		page, err = endAtMarker(page, func(e client.VersionEntry) string { return l.markerOf(e.Entry) })
	}
	if err != nil {
		return err
	}
	found, err := q.lookUpListed(len(page), func(i int) (string, string) {
		if page[i].DeleteMarker {
			return "", ""
		}
		return page[i].Name, page[i].VersionID
	})
	if err != nil {
		return err
	}
	out := versionList{
		Name: q.bucket, Prefix: l.show(l.prefix), KeyMarker: l.show(after), VersionIDMarker: afterID, Delimiter: l.show(l.delimiter),
		MaxKeys: l.limit, EncodingType: q.query.Get("encoding-type"), IsTruncated: more,
	}
	for i, e := range page {
		if e.IsPrefix() {
			out.CommonPrefixes = append(out.CommonPrefixes, listedPrefix{l.show(e.Prefix)})
		} else {
			out.Lines = append(out.Lines, q.describeListedVersion(e, found[i], l.show(e.Name)))
		}
	}
	if more {
		last := page[len(page)-1]
		if out.NextKeyMarker, out.NextVersionIDMarker = l.show(last.Key()), last.Position(); !hasVersioning(q.row) {
			out.NextVersionIDMarker = protocol.NullVersionID
		}
	}
	q.writeXML(http.StatusOK, out)
	return nil
}

func (q *request) describeListedVersion(e client.VersionEntry, found *client.Object, name string) any {
	o := q.describe(e.Object, found, name, true)
	if hasVersioning(q.row) {
		// rclone and mc order the versions of a name by their dates.
		o.LastModified = e.Modified.UTC().Format("2006-01-02T15:04:05.000Z")
	}
	if e.DeleteMarker {
		return listedMarker{Key: name, VersionID: e.VersionID, IsLatest: e.Latest, LastModified: o.LastModified, Owner: o.Owner}
	}
	return listedVersion{listedObject: o, VersionID: e.VersionID, IsLatest: e.Latest}
}

// listVersionPage is listPage for versions.
func (q *request) listVersionPage(l listQuery, after, afterID string) (page []client.VersionEntry, more bool, err error) {
	if !hasVersioning(q.row) {
		// Without versioning, each object has only the null version. Programs that empty a bucket list its versions, so
		// this must also work below feature level 3.
		objects, more, err := q.listPage(l, after)
		for _, e := range objects {
			e.VersionID = protocol.NullVersionID
			page = append(page, client.VersionEntry{Entry: e, Latest: true})
		}
		// The caller may be allowed to list only versions.
		if protocol.KindOf(err) != protocol.Unauthorized {
			return page, more, err
		}
		afterID = ""
	}
	if after == "" && afterID != "" {
		return nil, false, refuse("InvalidArgument", "version-id-marker needs key-marker")
	}
	l, start := l.forSDK(after)
	if start != after {
		afterID = ""
	}
	return takePage(q, l, q.gateway.client.ListVersions, client.StartAfterVersion(start, afterID))
}
