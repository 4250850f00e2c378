package bucketsettings

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// Public reading is no setting of its own. It is the statements of the bucket policy that allow s3:GetObject to
// everybody on whole folders, without a condition. The form replaces those, and keeps all other statements.

const getObject = "s3:GetObject"

// publicReading is a bucket policy, divided into the statements that the form edits and the rest.
type publicReading struct {
	bucket string
	// Folders are the prefixes that everybody may read. The whole bucket is "".
	Folders []string
	rest    policyText
}

// policyText has all fields of a policy. Their names are not case-sensitive, neither in policies nor in encoding/json.
type policyText struct {
	Version   json.RawMessage `json:",omitempty"`
	ID        json.RawMessage `json:"Id,omitempty"`
	Statement oneOrMore[json.RawMessage]
}

// readingStatement has all fields of a statement that the form edits.
type readingStatement struct {
	Sid       string `json:",omitempty"`
	Effect    string
	Principal json.RawMessage
	Action    oneOrMore[string]
	Resource  oneOrMore[string]
}

// oneOrMore is a list, which a policy may also write as its only item.
type oneOrMore[T any] []T

// UnmarshalJSON implements json.Unmarshaler.
func (list *oneOrMore[T]) UnmarshalJSON(text []byte) error {
	if text[0] != '[' {
		text = slices.Concat([]byte("["), text, []byte("]"))
	}
	return json.Unmarshal(text, (*[]T)(list))
}

// decodeStrictly reports whether text fits into v, without a field that v lacks.
func decodeStrictly(text []byte, v any) bool {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	return decoder.Decode(v) == nil
}

// IsAll reports whether everybody may read the whole bucket.
func (p publicReading) IsAll() bool { return slices.Contains(p.Folders, "") }

// IsOtherwisePublic reports whether statements that the form does not edit give access to everybody.
func (p publicReading) IsOtherwisePublic() (bool, error) {
	p.Folders = nil
	text, err := p.encode()
	return isPublic(text, p.bucket), err
}

// Reading returns what the form for public reading shows, or nil if the policy needs a newer release.
func (p storedPolicy) Reading() *publicReading {
	reading := &publicReading{bucket: p.Bucket}
	if p.Text == "" {
		reading.rest.Version = json.RawMessage(`"2012-10-17"`)
		return reading
	}
	if !decodeStrictly([]byte(p.Text), &reading.rest) {
		return nil
	}
	reading.rest.Statement = slices.DeleteFunc(reading.rest.Statement, func(statement json.RawMessage) bool {
		folders := findPublicFolders(statement, p.Bucket)
		reading.Folders = append(reading.Folders, folders...)
		return folders != nil
	})
	return reading
}

func isEverybody(principal json.RawMessage) bool {
	var kinds struct{ AWS oneOrMore[string] }
	if decodeStrictly(principal, &kinds) {
		return slices.Equal(kinds.AWS, []string{"*"})
	}
	return string(principal) == `"*"`
}

// findPublicFolders returns nil unless the form can write the statement again with the same meaning.
func findPublicFolders(text json.RawMessage, bucket string) (folders []string) {
	var s readingStatement
	if !decodeStrictly(text, &s) || s.Effect != "Allow" || !isEverybody(s.Principal) || !slices.Equal(s.Action, []string{getObject}) {
		return nil
	}
	for _, resource := range s.Resource {
		folder := strings.TrimSuffix(strings.TrimPrefix(resource, resourceOf(bucket)), "*")
		normal, _ := parseFolder(folder)
		if resource != resourceOf(bucket)+normal+"*" {
			return nil
		}
		folders = append(folders, normal)
	}
	return folders
}

func resourceOf(bucket string) string { return "arn:aws:s3:::" + bucket + "/" }

// parseFolder adds the last slash, so that the folder img does not also open img-private.
func parseFolder(input string) (string, error) {
	folder := strings.Trim(strings.TrimSpace(input), "/")
	if folder == "" || strings.ContainsAny(folder, "*?$\r\n") {
		return "", protocol.Errorf(protocol.InvalidArgument,
			"a folder must be a name such as images/, without *, ? or $, not %s; for a pattern, edit the bucket policy", protocol.Quote(input))
	}
	return folder + "/", nil
}

// encode returns the policy's text, or "" if it has no statement left.
func (p publicReading) encode() (string, error) {
	policy := p.rest
	if len(p.Folders) > 0 {
		s := readingStatement{Effect: "Allow", Principal: json.RawMessage(`"*"`), Action: []string{getObject}}
		for _, folder := range p.Folders {
			s.Resource = append(s.Resource, resourceOf(p.bucket)+folder+"*")
		}
		text, err := json.Marshal(s)
		if err != nil {
			return "", err
		}
		policy.Statement = append(slices.Clone(policy.Statement), text)
	}
	if len(policy.Statement) == 0 {
		return "", nil
	}
	return formatPolicy(policy)
}

// formatPolicy indents a policy, unless that makes it too large.
func formatPolicy(policy policyText) (string, error) {
	var text strings.Builder
	for _, indent := range []string{"  ", ""} {
		text.Reset()
		encoder := json.NewEncoder(&text)
		encoder.SetEscapeHTML(false)
		encoder.SetIndent("", indent)
		if err := encoder.Encode(policy); err != nil {
			return "", err
		}
		if text.Len() <= access.MaxPolicySize {
			break
		}
	}
	return strings.TrimSpace(text.String()), nil
}

func readPublicFolders(r *web.Request) (folders []string, err error) {
	switch choice := r.PostFormValue("reading"); choice {
	case "off":
		return nil, nil
	case "all":
		return []string{""}, nil
	case "folders":
	default:
		return nil, protocol.Errorf(protocol.InvalidArgument, "public reading must be off, all or folders, not %s", protocol.Quote(choice))
	}
	for line := range strings.Lines(r.PostFormValue("folders")) {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		folder, err := parseFolder(line)
		if err != nil {
			return nil, err
		}
		folders = append(folders, folder)
	}
	if len(folders) == 0 {
		return nil, protocol.Errorf(protocol.InvalidArgument, "name at least one folder, or choose Off")
	}
	slices.Sort(folders)
	return slices.Compact(folders), nil
}

func savePublicReading(r *web.Request) error {
	folders, err := readPublicFolders(r)
	if err != nil {
		return err
	}
	stored, err := readPolicy(r)
	if err != nil {
		return err
	}
	if err := checkShown(r, stored.Version); err != nil {
		return err
	}
	reading := stored.Reading()
	if reading == nil {
		return protocol.Errorf(protocol.Unsupported, "the bucket policy needs a newer release than this console; edit it as text")
	}
	if !slices.Equal(reading.Folders, folders) {
		reading.Folders = folders
		text, err := reading.encode()
		if err == nil {
			err = replace(r, client.PolicySetting(text))
		}
		if err != nil {
			return err
		}
	}
	hasOthers, err := reading.IsOtherwisePublic()
	if err != nil {
		return err
	}
	return finish(r, "#access", describePublicReading(r, reading, hasOthers))
}

// describePublicReading says what has been saved, and what may give more access than that.
func describePublicReading(r *web.Request, saved *publicReading, hasOthers bool) string {
	bucket := r.PathValue("bucket")
	if hasOthers && !saved.IsAll() {
		return "Saved, but the bucket is still public by another statement of its policy, which may open more"
	}
	if len(saved.Folders) == 0 {
		switch rest := r.ReadPublicAccess(bucket); {
		case rest.IsPublic:
			return "Saved, but the bucket is still public by its ACL"
		case rest.Unknown != "":
			return "The policy now allows no public reading, but the bucket's ACL could not be checked. " + rest.Unknown
		}
		return "Turned off public reading"
	}
	if warning := report.WarnOfUnserved(r.DirectContext(), r.Direct, bucket); warning != "" {
		return "Saved public reading. " + web.Sentence(warning)
	}
	return "Turned on public reading"
}
