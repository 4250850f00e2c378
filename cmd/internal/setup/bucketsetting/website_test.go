package bucketsetting

import "testing"

func TestWebsiteText(t *testing.T) {
	const rules = `{"IndexDocument":{"Suffix":"i"},"RoutingRules":[{"Redirect":{"HostName":"example.com"}}]}`
	for input, want := range map[string]string{
		"OFF":                                      "off",
		"error=404.html, index=index.html":         "index=index.html,error=404.html",
		"redirect=https://example.com":             "redirect=https://example.com",
		"redirect=example.com:8080":                "redirect=example.com:8080",
		`{"IndexDocument": {"Suffix": "i.html"}}`:  "index=i.html",
		`{"IndexDocument":{"Suffix":"a,error=b"}}`: `{"IndexDocument":{"Suffix":"a,error=b"}}`,
		rules: rules,
	} {
		if value, err := parseWebsite(input); err != nil || websiteText(value) != want {
			t.Errorf("%s becomes %s: %v", input, websiteText(value), err)
		}
	}
	for _, input := range []string{"", "on", "index=a/b", "index=a,index=b", "error=404.html", "index=a,redirect=b", "redirect=ftp://a", `{"Index":1}`} {
		if value, err := parseWebsite(input); err == nil {
			t.Errorf("%q is accepted as %s", input, value)
		}
	}
}

func TestWebsiteWithoutComma(t *testing.T) {
	for _, text := range []string{"index=a b.html error=404.html", "index=a b.html\nerror=404.html", "index = a b.html; error= 404.html", "index=a b.html , error=404.html"} {
		if value, err := parseWebsite(text); err != nil || websiteText(value) != "index=a b.html,error=404.html" {
			t.Errorf("%q: %s, %v", text, value, err)
		}
	}
}
