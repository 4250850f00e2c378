// Package website has the configuration of a bucket's static website: its documents and its redirects. The types have the
// form of S3's XML, and of the JSON that the AWS CLI takes. The log stores that JSON. The package does no I/O; the
// gateway serves the site (client/s3/website_serve.go).
package website

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/xml"
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ashlar/ashlar/protocol"
)

// maxRules is the limit of S3.
const maxRules = 50

// Config has either RedirectAllRequestsTo and nothing else, or an IndexDocument.
type Config struct {
	XMLName               xml.Name       `xml:"WebsiteConfiguration" json:"-"`
	RedirectAllRequestsTo *Origin        `json:",omitempty"`
	IndexDocument         *IndexDocument `json:",omitempty"`
	ErrorDocument         *ErrorDocument `json:",omitempty"`
	RoutingRules          Rules          `xml:",omitempty" json:",omitempty"`
}

// IndexDocument names the object, such as index.html, that is served when a folder is requested.
type IndexDocument struct{ Suffix string }

// ErrorDocument names the object that is sent in place of a missing or private one.
type ErrorDocument struct{ Key string }

// Origin is the scheme and host of a URL. In a redirect, an empty field keeps the value from the request.
type Origin struct {
	HostName string `xml:",omitempty" json:",omitempty"`
	Protocol string `xml:",omitempty" json:",omitempty"`
}

// Rules are tried in their order.
type Rules []Rule

// ruleList is Rules in XML. With the tag "RoutingRules>RoutingRule", a site without rules would have an empty element.
type ruleList struct{ RoutingRule []Rule }

// MarshalXML implements xml.Marshaler.
func (r Rules) MarshalXML(e *xml.Encoder, start xml.StartElement) error {
	return e.EncodeElement(ruleList{r}, start)
}

// UnmarshalXML implements xml.Unmarshaler.
func (r *Rules) UnmarshalXML(d *xml.Decoder, start xml.StartElement) error {
	var list ruleList
	err := d.DecodeElement(&list, &start)
	*r = append(*r, list.RoutingRule...)
	return err
}

// Rule redirects the requests that meet its condition, or all if it has none.
type Rule struct {
	Condition *Condition `json:",omitempty"`
	Redirect  Redirect
}

// Condition holds if all its fields do.
type Condition struct {
	ErrorCode string `xml:"HttpErrorCodeReturnedEquals,omitempty" json:"HttpErrorCodeReturnedEquals,omitempty"`
	KeyPrefix string `xml:"KeyPrefixEquals,omitempty" json:"KeyPrefixEquals,omitempty"`
}

// Redirect is the target of a routing rule. The replacements are pointers because an empty string differs from unset.
type Redirect struct {
	Origin
	Code                 string  `xml:"HttpRedirectCode,omitempty" json:"HttpRedirectCode,omitempty"`
	ReplaceKeyPrefixWith *string `json:",omitempty"`
	ReplaceKeyWith       *string `json:",omitempty"`
}

// Encode returns the value of the bucket's setting. The error is InvalidArgument.
func (c Config) Encode() ([]byte, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	value, err := json.Marshal(c)
	if len(value) > protocol.MaxWebsiteSize {
		return nil, invalid("a website configuration must be at most %d bytes as JSON; this one has %d", protocol.MaxWebsiteSize, len(value))
	}
	return value, err
}

// Decode reads and checks what Encode has returned, or a person has written. The error is InvalidArgument.
func Decode(value []byte) (c Config, err error) {
	d := json.NewDecoder(bytes.NewReader(value))
	d.DisallowUnknownFields()
	if err := d.Decode(&c); err != nil {
		return c, invalid("the website configuration is not the JSON of PutBucketWebsite: %v", err)
	}
	if _, err := d.Token(); err != io.EOF {
		return c, invalid("the website configuration has text after its JSON")
	}
	return c, c.check()
}

func invalid(format string, args ...any) error {
	return protocol.Errorf(protocol.InvalidArgument, format, args...)
}

func (c Config) check() error {
	switch all := c.RedirectAllRequestsTo; {
	case all != nil && (c.IndexDocument != nil || c.ErrorDocument != nil || len(c.RoutingRules) > 0):
		return invalid("a website that redirects all requests must not have documents or routing rules")
	case all != nil && all.HostName == "":
		return invalid("RedirectAllRequestsTo needs a HostName")
	case all != nil:
		return all.check()
	case c.IndexDocument == nil:
		return invalid("a website must have an index document, or redirect all requests")
	case !isName(c.IndexDocument.Suffix) || strings.Contains(c.IndexDocument.Suffix, "/"):
		return invalid("the index document must be a name without a slash, such as index.html, not %s", protocol.Quote(c.IndexDocument.Suffix))
	case c.ErrorDocument != nil && !isName(c.ErrorDocument.Key):
		return invalid("the error document must be the name of an object, such as 404.html, not %s", protocol.Quote(c.ErrorDocument.Key))
	case len(c.RoutingRules) > maxRules:
		return invalid("a website must have at most %d routing rules; this one has %d", maxRules, len(c.RoutingRules))
	}
	for i, r := range c.RoutingRules {
		if err := cmp.Or(r.Condition.check(), r.Redirect.check()); err != nil {
			return invalid("routing rule %d: %s", i+1, protocol.AsError(err).Detail)
		}
	}
	return nil
}

func (c *Condition) check() error {
	if c == nil {
		return nil
	}
	if code, _ := strconv.Atoi(c.ErrorCode); c.ErrorCode != "" && (len(c.ErrorCode) != 3 || code < 400 || code > 599) {
		return invalid("HttpErrorCodeReturnedEquals must be a status from 400 to 599, not %s", protocol.Quote(c.ErrorCode))
	}
	return checkPartOfName(&c.KeyPrefix)
}

var redirectCodes = [...]string{"", "301", "302", "303", "307", "308"}

func (r Redirect) check() error {
	switch {
	case r == Redirect{}:
		return invalid("Redirect must set at least one field")
	case r.ReplaceKeyWith != nil && r.ReplaceKeyPrefixWith != nil:
		return invalid("Redirect must not have both ReplaceKeyWith and ReplaceKeyPrefixWith")
	case !slices.Contains(redirectCodes[:], r.Code):
		return invalid("HttpRedirectCode must be 301, 302, 303, 307 or 308, not %s", protocol.Quote(r.Code))
	}
	return cmp.Or(r.Origin.check(), checkPartOfName(r.ReplaceKeyWith), checkPartOfName(r.ReplaceKeyPrefixWith))
}

// check accepts a path after the host, as S3 does.
func (o Origin) check() error {
	if o.Protocol != "" && o.Protocol != "http" && o.Protocol != "https" {
		return invalid("the protocol of a redirect must be http or https, not %s", protocol.Quote(o.Protocol))
	}
	if o.HostName == "" {
		return nil
	}
	u, err := url.Parse("//" + o.HostName)
	if err != nil || !isName(o.HostName) || u.Hostname() == "" || strings.HasSuffix(u.Host, ":") || strings.ContainsAny(o.HostName, ` @?#\`) {
		return invalid("the host of a redirect must be a name such as example.com, not %s", protocol.Quote(o.HostName))
	}
	return nil
}

func checkPartOfName(text *string) error {
	if text != nil && *text != "" && !isName(*text) {
		return invalid("%s cannot be a part of an object's name", protocol.Quote(*text))
	}
	return nil
}

// isName reports whether text is a valid name that survives a round trip through XML and HTTP headers unchanged.
func isName(text string) bool {
	isOdd := func(c rune) bool { return unicode.IsControl(c) || c == 0xfffe || c == 0xffff }
	return text != "" && len(text) <= protocol.MaxNameLength && utf8.ValidString(text) && !strings.ContainsFunc(text, isOdd)
}
