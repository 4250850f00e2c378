package website

import (
	"encoding/xml"
	"net/url"
	"reflect"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func withRules(rules ...string) string {
	return `<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix></IndexDocument><RoutingRules><RoutingRule>` +
		strings.Join(rules, `</RoutingRule><RoutingRule>`) + `</RoutingRule></RoutingRules></WebsiteConfiguration>`
}

var (
	redirectsAll = `<WebsiteConfiguration><RedirectAllRequestsTo><HostName>example.com</HostName></RedirectAllRequestsTo></WebsiteConfiguration>`
	routes       = withRules(
		`<Condition><KeyPrefixEquals>docs/</KeyPrefixEquals></Condition><Redirect><ReplaceKeyPrefixWith>all docs/</ReplaceKeyPrefixWith></Redirect>`,
		`<Condition><KeyPrefixEquals>v1/</KeyPrefixEquals></Condition><Redirect><HttpRedirectCode>307</HttpRedirectCode><ReplaceKeyPrefixWith></ReplaceKeyPrefixWith></Redirect>`,
		`<Condition><KeyPrefixEquals>old</KeyPrefixEquals></Condition><Redirect><HostName>example.com</HostName><Protocol>https</Protocol><ReplaceKeyWith>gone?from=old</ReplaceKeyWith></Redirect>`,
		`<Condition><HttpErrorCodeReturnedEquals>500</HttpErrorCodeReturnedEquals></Condition><Redirect><ReplaceKeyWith>never</ReplaceKeyWith></Redirect>`,
		`<Condition><HttpErrorCodeReturnedEquals>403</HttpErrorCodeReturnedEquals><KeyPrefixEquals>app/</KeyPrefixEquals></Condition><Redirect><ReplaceKeyPrefixWith>#!/</ReplaceKeyPrefixWith></Redirect>`,
	)
)

func parse(text string) (c Config, value []byte, err error) {
	if err = xml.Unmarshal([]byte(text), &c); err == nil {
		value, err = c.Encode()
	}
	return c, value, err
}

func TestRedirects(t *testing.T) {
	for _, c := range []struct {
		config, key string
		isMissing   bool
		status      int
		location    string
	}{
		{redirectsAll, "a b/?", false, 301, "http://example.com/a%20b/%3F?q=1"},
		{routes, "docs/a#", false, 301, "http://here:80/all%20docs/a%23?q=1"},
		{routes, "v1//evil.example", false, 307, "http://here:80//evil.example?q=1"},
		{routes, "older", false, 301, "https://example.com/gone?from=old"},
		{routes, "app/x", false, 0, ""},
		{routes, "app/x", true, 301, "http://here:80/#!/x"},
		{routes, "other", true, 0, ""},
	} {
		config, _, err := parse(c.config)
		status, location := config.FindRedirect(Request{Origin{"here:80", "http"}, c.key, "q=1"}, c.isMissing)
		if err != nil || status != c.status || location != c.location {
			t.Errorf("%s: %d %s, %v", c.key, status, location, err)
		}
	}
}

func TestFolderStaysOnItsHost(t *testing.T) {
	base, _ := url.Parse("http://here/")
	for _, key := range []string{"a", "/evil.example", `\evil.example`, "a:b", "\t/evil.example"} {
		location := Request{Key: key}.FolderLocation()
		if to, err := base.Parse(location); err != nil || to.Host != "here" || to.Path != "/"+key+"/" || strings.ContainsAny(location, "\\\t") {
			t.Errorf("%q leads to %s: %v", key, location, err)
		}
	}
}

func TestRefusedConfigs(t *testing.T) {
	const move = `<Redirect><ReplaceKeyWith>a</ReplaceKeyWith></Redirect>`
	for _, text := range []string{
		`<WebsiteConfiguration/>`,
		`<WebsiteConfiguration><IndexDocument><Suffix>a/b</Suffix></IndexDocument></WebsiteConfiguration>`,
		`<WebsiteConfiguration><IndexDocument><Suffix>a</Suffix></IndexDocument><ErrorDocument/></WebsiteConfiguration>`,
		`<WebsiteConfiguration><RedirectAllRequestsTo/></WebsiteConfiguration>`,
		strings.Replace(redirectsAll, "<Redirect", "<IndexDocument><Suffix>a</Suffix></IndexDocument><Redirect", 1),
		strings.Replace(redirectsAll, "example.com", "https://example.com", 1),
		strings.Replace(redirectsAll, "example.com", "a&#10;Set-Cookie: b", 1),
		withRules(`<Redirect/>`),
		withRules(`<Redirect><Protocol>javascript</Protocol></Redirect>`),
		withRules(`<Redirect><HttpRedirectCode>200</HttpRedirectCode></Redirect>`),
		withRules(`<Redirect><ReplaceKeyWith>a</ReplaceKeyWith><ReplaceKeyPrefixWith>b</ReplaceKeyPrefixWith></Redirect>`),
		withRules(`<Condition><HttpErrorCodeReturnedEquals>200</HttpErrorCodeReturnedEquals></Condition>` + move),
		withRules(strings.SplitAfter(strings.Repeat(move, maxRules+1), "</Redirect>")[:maxRules+1]...),
	} {
		if _, _, err := parse(text); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%.200s: %v", text, err)
		}
	}
}

// FuzzConfig: what is accepted comes back from its JSON and its XML, and no request changes the host of a redirect.
func FuzzConfig(f *testing.F) {
	f.Add(redirectsAll, "a/b")
	f.Add(routes, "docs/../@x")
	f.Add(`{"IndexDocument":{"Suffix":"a"},"RoutingRules":[{"Redirect":{"ReplaceKeyWith":""}}]}`, "")
	f.Fuzz(func(t *testing.T, text, key string) {
		_, value, err := parse(text)
		if err != nil {
			value = []byte(text)
		}
		c, bad := Decode(value)
		if bad != nil {
			if err == nil {
				t.Fatalf("%s is stored, and cannot be read: %v", value, bad)
			}
			return
		}
		stored, _ := c.Encode()
		shown, _ := xml.Marshal(c)
		if _, again, err := parse(string(shown)); stored != nil && (err != nil || !reflect.DeepEqual(again, stored)) {
			t.Fatalf("%s comes back as %s: %v", stored, again, err)
		}
		hosts := []string{"here"}
		for _, r := range c.RoutingRules {
			hosts = append(hosts, r.Redirect.HostName)
		}
		if all := c.RedirectAllRequestsTo; all != nil {
			hosts = append(hosts, all.HostName)
		}
		status, location := c.FindRedirect(Request{Origin: Origin{"here", "http"}, Key: key}, true)
		_, rest, _ := strings.Cut(location, "://")
		isKnown := status == 0
		for _, host := range hosts {
			isKnown = isKnown || host != "" && strings.HasPrefix(rest, strings.TrimSuffix(host, "/")+"/")
		}
		if !isKnown || strings.ContainsAny(location, "\r\n") {
			t.Fatalf("%q leads to %q", key, location)
		}
	})
}
