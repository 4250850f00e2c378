package remote

import (
	"encoding/xml"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// Attributes are the tags and the lock of a version, as MinIO stores and lists them.
type Attributes struct {
	// Tags is a query string.
	Tags string
	// These are the values of the headers of object lock.
	Mode, RetainUntil, LegalHold string
}

func newAttributes(tags string, h http.Header) *Attributes {
	const lock = "X-Amz-Object-Lock-"
	return &Attributes{Tags: tags, Mode: h.Get(lock + "Mode"), RetainUntil: h.Get(lock + "Retain-Until-Date"), LegalHold: h.Get(lock + "Legal-Hold")}
}

// listedMetadata is what MinIO adds to an entry of a listing with metadata=true.
type listedMetadata struct {
	UserTags     string
	UserMetadata struct {
		Headers []struct {
			XMLName xml.Name
			Value   string `xml:",chardata"`
		} `xml:",any"`
	}
	// Internal is absent if the key may not read the object. It also marks the releases that are known to list tags.
	Internal *struct{}
}

func (m listedMetadata) attributes() *Attributes {
	if m.Internal == nil {
		return nil
	}
	h := http.Header{}
	for _, one := range m.UserMetadata.Headers {
		h.Set(one.XMLName.Local, one.Value)
	}
	return newAttributes(m.UserTags, h)
}

// document returns S3's document for a subresource, or nil.
func (a *Attributes) document(subresource string) ([]byte, error) {
	type (
		Tag     struct{ Key, Value string }
		Tagging struct {
			Tags []Tag `xml:"TagSet>Tag"`
		}
		Retention struct{ Mode, RetainUntilDate string }
		LegalHold struct{ Status string }
	)
	switch {
	case subresource == "retention" && a.Mode != "":
		return xml.Marshal(Retention{strings.ToUpper(a.Mode), a.RetainUntil})
	case subresource == "legal-hold" && a.LegalHold != "":
		return xml.Marshal(LegalHold{strings.ToUpper(a.LegalHold)})
	case subresource != "tagging" || a.Tags == "":
		return nil, nil
	}
	values, err := url.ParseQuery(strings.ReplaceAll(a.Tags, ";", "%3B"))
	if err != nil {
		return nil, fmt.Errorf("they are not a query string: %w", err)
	}
	var all Tagging
	for _, key := range slices.Sorted(maps.Keys(values)) {
		all.Tags = append(all.Tags, Tag{key, values.Get(key)})
	}
	return xml.Marshal(all)
}
