package bucketsetting

import "testing"

func TestParseOrigin(t *testing.T) {
	for input, want := range map[string]string{
		"https://app.example.com/": "https://app.example.com", " HTTPS://App.example.com": "https://app.example.com",
		"https://app.example.com:443": "https://app.example.com", "http://[::1]:80/": "http://[::1]",
		"http://app.example.com:443": "http://app.example.com:443", "https://app.example.com:8443": "https://app.example.com:8443",
		"*": "*", "*.example.com": "*.example.com", "https://*.example.com:443": "https://*.example.com",
		"capacitor://localhost": "capacitor://localhost", "null": "null",
		"": "", "app.example.com": "", "https://": "", "://a": "", "https://a/b": "", "*.example.com/b": "", "https://a?b": "", "https://a#b": "",
		"https://u@a": "", "https://*.*": "", "https://bücher.example": "", "https://a,https://b": "",
	} {
		if got, err := ParseOrigin(input); got != want || (err != nil) != (want == "") {
			t.Errorf("%q is read as %q: %v", input, got, err)
		}
	}
}

func TestParseMaxAge(t *testing.T) {
	for input, want := range map[string]int{"0": 0, "3600": 3600, "1h": 3600, "-1": -1, "1.5s": -1, "": -1, "100y": -1} {
		if got, err := ParseMaxAge(input); (err != nil) != (want < 0) || err == nil && got != want {
			t.Errorf("%q is read as %d: %v", input, got, err)
		}
	}
}
