package bucketsetting

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/s3/website"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const kindWebsite = pb.SettingKind_SETTING_KIND_WEBSITE

// parseWebsite reads off, index=NAME,error=NAME, redirect=URL or JSON. It returns the value of the setting, which is empty for off.
func parseWebsite(input string) (value []byte, err error) {
	var c website.Config
	switch input = strings.TrimSpace(input); {
	case strings.EqualFold(input, "off"):
		return nil, nil
	case strings.HasPrefix(input, "{"):
		c, err = website.Decode([]byte(input))
	default:
		c, err = parseWebsiteParts(input)
	}
	if err == nil {
		value, err = c.Encode()
	}
	if err != nil {
		return nil, fmt.Errorf("index=index.html,error=404.html, or redirect=https://HOST, or the JSON of PutBucketWebsite, or off; %s",
			protocol.AsError(err).Detail)
	}
	return value, nil
}

// nextWebsitePart matches the start of the next key=value pair in a website setting, even if the comma before it is
// missing.
var nextWebsitePart = regexp.MustCompile(`[\s,;]+(index|error|redirect)\s*=`)

func parseWebsiteParts(input string) (c website.Config, err error) {
	for part := range strings.SplitSeq(nextWebsitePart.ReplaceAllString(input, ",$1="), ",") {
		name, value, _ := strings.Cut(part, "=")
		switch name, value = strings.TrimSpace(name), strings.TrimSpace(value); {
		case name == "index" && c.IndexDocument == nil:
			c.IndexDocument = &website.IndexDocument{Suffix: value}
		case name == "error" && c.ErrorDocument == nil:
			c.ErrorDocument = &website.ErrorDocument{Key: value}
		case name == "redirect" && c.RedirectAllRequestsTo == nil:
			c.RedirectAllRequestsTo = &website.Origin{HostName: value}
			if scheme, host, found := strings.Cut(value, "://"); found {
				c.RedirectAllRequestsTo = &website.Origin{Protocol: scheme, HostName: host}
			}
		default:
			return c, protocol.Errorf(protocol.InvalidArgument, "%s is unknown, or appears twice", protocol.Quote(name))
		}
	}
	return c, nil
}

// websiteText returns the short syntax if that is lossless, and otherwise the JSON. So editing it in a form never drops
// routing rules.
func websiteText(value []byte) string {
	c, err := website.Decode(value)
	if err != nil {
		return cmp.Or(string(value), "off")
	}
	var short string
	switch all := c.RedirectAllRequestsTo; {
	case all != nil:
		short = "redirect=" + strings.TrimPrefix(all.Protocol+"://"+all.HostName, "://")
	case c.ErrorDocument != nil:
		short = "index=" + c.IndexDocument.Suffix + ",error=" + c.ErrorDocument.Key
	default:
		short = "index=" + c.IndexDocument.Suffix
	}
	whole, _ := c.Encode() // Decode has checked it.
	if again, _ := parseWebsite(short); string(again) == string(whole) {
		return short
	}
	return string(whole)
}

func websiteOf(b client.Bucket) []byte {
	s, _ := b.Setting(kindWebsite)
	return s.Value
}

func setWebsite(c *client.BucketChange, value []byte) {
	c.AddSetting(client.Setting{Kind: kindWebsite, Value: value, Remove: value == nil})
}

// parseWebsiteSnapshot returns "" for off. The snapshot with the name off is written @off.
func parseWebsiteSnapshot(input string) (string, error) {
	if input == "off" {
		return "", nil
	}
	name := strings.TrimPrefix(input, "@")
	if protocol.CheckSnapshotName(name) != nil {
		return "", fmt.Errorf("the name of a snapshot, or off, not %s", protocol.Quote(input))
	}
	return name, nil
}

func websiteSnapshotText(name string) string {
	if name == "off" {
		return "@off"
	}
	return cmp.Or(name, "off")
}
