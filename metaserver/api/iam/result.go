package iam

import (
	"encoding/xml"
	"errors"
	"net/url"
	"strings"
	"time"
)

// object is an XML element with children. The element names are data, because the responses for users, groups and roles
// differ only in those names.
type object []field

type field struct {
	name  string
	value any
}

// MarshalXML writes the fields in their order.
func (o object) MarshalXML(e *xml.Encoder, start xml.StartElement) error {
	err := e.EncodeToken(start)
	for _, f := range o {
		err = errors.Join(err, e.EncodeElement(f.value, xml.StartElement{Name: xml.Name{Local: f.name}}))
	}
	return errors.Join(err, e.EncodeToken(start.End()))
}

// listOf returns a list with a member for each item.
func listOf[T, V any](items []T, describe func(T) V) object {
	list := object{}
	for _, item := range items {
		list = append(list, field{"member", describe(item)})
	}
	return list
}

func listOfTexts(texts []string) object { return listOf(texts, func(s string) string { return s }) }

// formatDate keeps milliseconds, because Terraform finds the oldest version of a policy by its date.
func formatDate(unixMs int64) string {
	return time.UnixMilli(unixMs).UTC().Format("2006-01-02T15:04:05.000Z")
}

// escapeDocument follows RFC 3986. Some clients would read a plus sign as a space, and others would not.
func escapeDocument(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }
