package report

import (
	"strings"
	"testing"
)

func TestFindWebsite(t *testing.T) {
	for _, c := range []struct{ served, bucket, address, warning string }{
		{"", "www", "", "--website-listen"},
		{"http://BUCKET.localhost:8080", "www", "http://www.localhost:8080", ""},
		{"https://BUCKET.sites.test", "www", "https://www.sites.test", ""},
		{"https://BUCKET.sites.test", "shop.test", "https://shop.test", ""},
		{"https://BUCKET.sites.test", "www.sites.test", "", "of the bucket www"},
		{"https://BUCKET.sites.test", "console", "", "reserves"},
		{"https://BUCKET:8443", "www", "", "--website-domain"},
		{"https://BUCKET:8443", "shop.test", "https://shop.test:8443", ""},
	} {
		address, warning := Gateways{{}, {WebsiteUrl: c.served, ExcludedHosts: []string{"console.sites.test"}}}.FindWebsite(c.bucket)
		if address != c.address || !strings.Contains(warning, c.warning) || (address == "") == (warning == "") {
			t.Errorf("%+v: %q, %q", c, address, warning)
		}
	}
}
