package s3

import (
	"encoding/json"

	"github.com/ashlar/ashlar/protocol/lifecycle"
)

// lifecycleDocument is S3's form of lifecycle rules, in XML and in JSON.
type lifecycleDocument struct {
	Rules []ruleDocument `xml:"Rule"`
}

type ruleDocument struct {
	ID                             string
	Prefix                         *string         `xml:",omitempty" json:",omitempty"`
	Filter                         *filterDocument `xml:",omitempty" json:",omitempty"`
	Status                         string
	Expiration                     *expirationDocument `xml:",omitempty" json:",omitempty"`
	NoncurrentVersionExpiration    *noncurrentDocument `xml:",omitempty" json:",omitempty"`
	AbortIncompleteMultipartUpload *abortDocument      `xml:",omitempty" json:",omitempty"`
}

type filterDocument struct {
	conditionsDocument
	Tag *lifecycle.Tag `xml:",omitempty" json:",omitempty"`
	And *andDocument   `xml:",omitempty" json:",omitempty"`
}

type andDocument struct {
	conditionsDocument
	Tags []lifecycle.Tag `xml:"Tag" json:",omitempty"`
}

type conditionsDocument struct {
	Prefix                *string `xml:",omitempty" json:",omitempty"`
	ObjectSizeGreaterThan *int64  `xml:",omitempty" json:",omitempty"`
	ObjectSizeLessThan    *int64  `xml:",omitempty" json:",omitempty"`
}

type expirationDocument struct {
	Date                      string `xml:",omitempty" json:",omitempty"`
	Days                      int64  `xml:",omitempty" json:",omitempty"`
	ExpiredObjectDeleteMarker *bool  `xml:",omitempty" json:",omitempty"`
}

type noncurrentDocument struct {
	NoncurrentDays          int64 `xml:",omitempty" json:",omitempty"`
	NewerNoncurrentVersions int64 `xml:",omitempty" json:",omitempty"`
}

type abortDocument struct{ DaysAfterInitiation int64 }

// FormatLifecycle returns rules in the JSON that ParseLifecycle reads.
func FormatLifecycle(rules lifecycle.Config) (json.RawMessage, error) {
	return json.Marshal(toLifecycleDocument(rules))
}

func toLifecycleDocument(c lifecycle.Config) lifecycleDocument {
	out := lifecycleDocument{Rules: make([]ruleDocument, len(c.Rules))}
	for i, r := range c.Rules {
		d := &out.Rules[i]
		d.ID, d.Status, d.Expiration = r.ID, "Enabled", toExpirationDocument(r)
		d.Prefix, d.Filter = toFilterDocument(r)
		if r.Disabled {
			d.Status = "Disabled"
		}
		if r.ExpiresNoncurrent() {
			d.NoncurrentVersionExpiration = &noncurrentDocument{r.NoncurrentDays, r.NewerVersions}
		}
		if r.UploadDays > 0 {
			d.AbortIncompleteMultipartUpload = &abortDocument{r.UploadDays}
		}
	}
	return out
}

func toExpirationDocument(r lifecycle.Rule) *expirationDocument {
	d := expirationDocument{Days: r.Days}
	if !r.Date.IsZero() {
		d.Date = formatTime(r.Date)
	}
	if r.ExpiredMarkers || r.Spelling&lifecycle.WithMarkers != 0 {
		d.ExpiredObjectDeleteMarker = &r.ExpiredMarkers
	}
	if d == (expirationDocument{}) {
		return nil
	}
	return &d
}

// toFilterDocument writes a filter in the form in which it was sent, unless that form cannot express it.
func toFilterDocument(r lifecycle.Rule) (prefix *string, filter *filterDocument) {
	conditions, others := conditionsDocument{ObjectSizeGreaterThan: r.LargerThan, ObjectSizeLessThan: r.SmallerThan}, len(r.Tags)
	for _, size := range []*int64{r.LargerThan, r.SmallerThan} {
		if size != nil {
			others++
		}
	}
	if r.Prefix != "" || r.Spelling&lifecycle.WithPrefix != 0 {
		conditions.Prefix = &r.Prefix
	}
	switch {
	case r.Spelling&lifecycle.WithoutFilter != 0 && others == 0:
		return conditions.Prefix, nil
	case r.Spelling&lifecycle.WithAnd != 0 || others > 1 || others == 1 && conditions.Prefix != nil:
		return nil, &filterDocument{And: &andDocument{conditions, r.Tags}}
	case len(r.Tags) == 1:
		return nil, &filterDocument{Tag: &r.Tags[0]}
	}
	return nil, &filterDocument{conditionsDocument: conditions}
}
