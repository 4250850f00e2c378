package s3

import (
	"encoding/xml"
	"net/http"
	"strconv"
	"time"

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
	// Lines has each Version and DeleteMarker. Clients such as mc take their order from the document.
	Lines          []byte `xml:",innerxml"`
	CommonPrefixes []listedPrefix
}

// listVersions returns one page. Its marker names a position, so it does not matter whether that version still exists.
func (q *request) listVersions() error {
	l, err := q.readObjectQuery()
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
		Name: q.bucket, Prefix: l.show(l.prefix), KeyMarker: l.show(after), VersionIDMarker: afterID, Delimiter: l.escape(l.delimiter),
		MaxKeys: l.limit, EncodingType: q.query.Get("encoding-type"), IsTruncated: more,
	}
	lines := takeXMLBuffer()
	defer lines.release()
	for i, e := range page {
		if e.IsPrefix() {
			out.CommonPrefixes = append(out.CommonPrefixes, listedPrefix{l.show(e.Prefix)})
		} else {
			q.describeListedVersion(lines, e, found[i], l.show(e.Name))
		}
	}
	out.Lines = lines.Bytes()
	if more {
		last := page[len(page)-1]
		if out.NextKeyMarker, out.NextVersionIDMarker = l.show(last.Key()), positionOf(last); !hasVersioning(q.row) {
			out.NextVersionIDMarker = protocol.NullVersionID
		}
	}
	q.writeXML(http.StatusOK, out)
	return nil
}

func (q *request) describeListedVersion(lines *xmlBuffer, e client.VersionEntry, found *client.Object, name string) {
	o := latestOf(e.Object, found)
	modified := o.Modified.Truncate(time.Second)
	if hasVersioning(q.row) {
		// rclone and mc order the versions of a name by their dates.
		modified = e.Modified
	}
	if e.DeleteMarker {
		lines.begin("DeleteMarker")
		lines.add("Key", name)
		lines.add("VersionId", e.VersionID)
		lines.add("IsLatest", strconv.FormatBool(e.Latest))
		lines.addTime("LastModified", modified)
		lines.addOwner(q.ownerOf(o))
		lines.end("DeleteMarker")
		return
	}
	lines.begin("Version")
	lines.add("Key", name)
	lines.addTime("LastModified", modified)
	q.describe(lines, o, found, true)
	lines.add("VersionId", e.VersionID)
	lines.add("IsLatest", strconv.FormatBool(e.Latest))
	lines.end("Version")
}

// listVersionPage is listPage for versions.
func (q *request) listVersionPage(l listQuery, after, afterID string) (page []client.VersionEntry, more bool, err error) {
	if !hasVersioning(q.row) {
		// Without versioning, each object has only the null version.
		objects, more, err := q.listPage(l, after)
		page = make([]client.VersionEntry, 0, len(objects))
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
	if view := q.gateway.cfg.Move.View(q.bucket); view != nil {
		defer view.Close()
		return q.gateway.listMoving(q.ctx(), view, pageQuery{bucket: q.bucket, listQuery: l, after: start, afterID: afterID, withVersions: true})
	}
	return takePage(q, l, q.gateway.client.ListVersions, client.StartAfterVersion(start, afterID))
}
