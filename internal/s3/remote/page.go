package remote

import (
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// maxNameProbes bounds the entries for which a listing probes the store to learn how their names are encoded.
const maxNameProbes = 100

// page is a response to ListObjects, ListObjectsV2 or ListObjectVersions.
type page struct {
	XMLName                                                        xml.Name
	EncodingType, NextContinuationToken, NextKeyMarker, NextMarker string
	NextVersionID                                                  string `xml:"NextVersionIdMarker"`
	NextGenerationMarker                                           string
	IsTruncated                                                    bool
	// Elements keeps versions and delete markers in the order of the document. It has other elements too.
	Elements []struct {
		XMLName                         xml.Name
		Key, Prefix, ETag, LastModified string
		ID                              string `xml:"VersionId"`
		Generation, DeletedTime         string
		Size                            int64
		IsLatest                        bool
		listedMetadata
	} `xml:",any"`
	// lines are the listing's entries, in the order of the XML document.
	lines []Version
	// hasGenerations means that it lists versions in the form of Google Cloud Storage.
	hasGenerations bool
}

// parsePage parses one page of a listing, without URL-decoding the object names.
func parsePage(text []byte, bucket string, versions bool) (*page, error) {
	p := &page{}
	if err := xml.Unmarshal(text, p); err != nil {
		return nil, fmt.Errorf("the store's listing is not XML: %w", err)
	}
	// Any other document must not be mistaken for an empty bucket.
	p.hasGenerations = versions && p.XMLName == xml.Name{Space: googleNamespace, Local: "ListBucketResult"}
	wanted := "ListBucketResult"
	if versions && !p.hasGenerations {
		wanted = "ListVersionsResult"
	}
	if p.XMLName.Local != wanted {
		return nil, fmt.Errorf("the store sends %s in place of a listing", protocol.Quote(p.XMLName.Local))
	}
	p.NextVersionID = cmp.Or(p.NextVersionID, p.NextGenerationMarker)
	for _, e := range p.Elements {
		v := Version{Bucket: bucket, Name: e.Key, ETag: strings.Trim(e.ETag, `"`), Size: e.Size, Latest: e.IsLatest || !versions}
		var badDate error
		switch v.Modified, badDate = time.Parse(time.RFC3339, e.LastModified); e.XMLName.Local {
		case "Contents", "Version":
			v.Attributes = e.attributes()
		case "DeleteMarker":
			v.Marker, v.ETag, v.Size = true, "", 0
		case "CommonPrefixes":
			v.Name, v.isFolder, badDate = e.Prefix, true, nil
		default:
			continue
		}
		switch {
		case p.hasGenerations && (e.XMLName.Local != "Version" || e.Generation == ""):
			return nil, fmt.Errorf("the store has versioning, but lists only the current objects in place of all versions")
		case p.hasGenerations:
			v.ID = e.Generation
			v.deleted, _ = time.Parse(time.RFC3339, e.DeletedTime) // A live generation has none.
		case versions:
			v.ID = cmp.Or(e.ID, protocol.NullVersionID)
		}
		if badDate != nil || v.Name == "" || v.Size < 0 {
			return nil, fmt.Errorf("the store lists %s with an invalid name, date or size", protocol.Quote(v.Name))
		}
		p.lines = append(p.lines, v)
	}
	if p.IsTruncated && len(p.lines) == 0 && p.NextContinuationToken+p.NextKeyMarker+p.NextMarker == "" {
		return nil, fmt.Errorf("the store's listing is truncated, and does not say where it continues")
	}
	return p, nil
}

// decoding is one way to read a name in a listing.
type decoding func(string) (string, error)

func asWritten(name string) (string, error) { return name, nil }

// nameDecoder detects how a store encodes object names in listings. Stores variously ignore encoding-type, confirm it
// without encoding, or encode without confirming it, and they differ in whether + means a space.
type nameDecoder struct {
	// possible has the decodings that nothing has ruled out, the likeliest first.
	possible []decoding
	probes   int
}

// decodePage decodes the object names in a listing page in place. If the candidate decodings disagree about a name, it
// asks the store which of the results exists.
func (d *nameDecoder) decodePage(ctx context.Context, s *Store, p *page) error {
	switch {
	case d.possible != nil || len(p.lines) == 0:
	case p.EncodingType == "url":
		d.possible = []decoding{url.QueryUnescape, url.PathUnescape, asWritten}
	default:
		d.possible = []decoding{asWritten, url.QueryUnescape, url.PathUnescape}
	}
	for _, v := range p.lines {
		d.possible = slices.DeleteFunc(d.possible, func(decode decoding) bool {
			_, err := decode(v.Name)
			return err != nil
		})
		if len(d.possible) == 0 {
			return fmt.Errorf("the store encodes the names in its listing, but not %s", protocol.Quote(v.Name))
		}
	}
	for _, v := range p.lines {
		if err := d.probe(ctx, s, v); err != nil {
			return err
		}
	}
	for i := range p.lines {
		p.lines[i].Name, _ = d.possible[0](p.lines[i].Name) // It has not failed above.
	}
	return nil
}

func (d *nameDecoder) probe(ctx context.Context, s *Store, v Version) error {
	if v.isFolder || d.probes == maxNameProbes || !strings.ContainsAny(v.Name, "%+") {
		return nil
	}
	names, exists := make([]string, len(d.possible)), map[string]bool{}
	for i, decode := range d.possible {
		names[i], _ = decode(v.Name)
		exists[names[i]] = false
	}
	if len(exists) == 1 {
		return nil
	}
	d.probes++
	for name := range exists {
		v.Name = name
		_, h, err := s.fetch(ctx, v.call(http.MethodHead))
		if err != nil && !IsRefusal(err) {
			return err
		}
		exists[name] = v.Marker && StatusOf(err) == http.StatusMethodNotAllowed || !v.Marker && err == nil && (v.ETag == "" || etagIn(h) == v.ETag)
	}
	var confirmed []decoding
	for i, decode := range d.possible {
		if exists[names[i]] {
			confirmed = append(confirmed, decode)
		}
	}
	if confirmed != nil {
		d.possible = confirmed
	}
	return nil
}

// readMarker decodes the continuation marker of a decoded page. A store may encode the marker although it does not
// encode names, and the other way round, as older Ceph does. names are those of the page, in order.
func readMarker(written string, names []string) string {
	readings := []string{written}
	for _, decode := range []decoding{url.PathUnescape, url.QueryUnescape} {
		if marker, err := decode(written); err == nil {
			readings = slices.Insert(readings, 0, marker)
		}
	}
	if len(names) == 0 {
		return slices.Min(readings) // It may repeat lines, and skips none.
	}
	for _, name := range slices.Backward(names) {
		if slices.Contains(readings, name) {
			return name
		}
	}
	last := names[len(names)-1]
	// MinIO's continuation marker is the last name, followed by the id of its listing cache in brackets.
	if at := slices.IndexFunc(readings, func(marker string) bool { return strings.HasPrefix(marker, last+"[") }); at >= 0 {
		return readings[at]
	}
	if later := slices.DeleteFunc(slices.Clone(readings), func(marker string) bool { return marker < last }); len(later) > 0 {
		return slices.Min(later)
	}
	return readings[0]
}
