package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"strings"

	"github.com/ashlar/ashlar/internal/security/outbound"
	"github.com/ashlar/ashlar/protocol"
)

const (
	maxResponseHeader = 64 << 10
	plainText         = "text/plain; charset=utf-8"
)

var urlPattern = regexp.MustCompile(`^(?:(slack|json)\+)?(https?://[!-~]+)$`)

// rejoinURLs undoes the split of a variable at a comma within a query, such as ?tags=a,b.
func rejoinURLs(parts []string) (urls []string) {
	for _, part := range parts {
		if last := len(urls) - 1; last >= 0 && strings.Contains(urls[last], "?") && !strings.Contains(part, "://") {
			urls[last] += "," + part
		} else {
			urls = append(urls, strings.TrimSpace(part))
		}
	}
	return urls
}

type webhook struct {
	format string
	url    *url.URL
}

func parseWebhook(setting string) (webhook, error) {
	if match := urlPattern.FindStringSubmatch(setting); match != nil {
		u, err := url.Parse(match[2])
		if err == nil && u.Hostname() != "" && !strings.Contains(u.Path, "://") {
			return webhook{match[1], u}, nil
		}
	}
	return webhook{}, protocol.Errorf(protocol.InvalidArgument,
		"each --notify must be one http or https URL, in ASCII and without spaces, as in https://HOST/PATH, slack+https://HOST/PATH or json+https://HOST/PATH")
}

func (w webhook) newRequest(ctx context.Context, m message) (*http.Request, error) {
	header := http.Header{"Content-Type": {"application/json"}, "User-Agent": {"ashlar"}}
	var body []byte
	var err error
	switch w.format {
	case "slack":
		body, err = json.Marshal(map[string]string{"text": m.renderForChat()})
	case "json":
		body, err = json.Marshal(m)
	default:
		body = []byte(m.Text)
		header.Set("Content-Type", plainText)
		header.Set("X-Title", mime.QEncoding.Encode("utf-8", m.Title))
		if m.Severity == critical {
			header.Set("X-Priority", "high")
		}
	}
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, w.url.String(), bytes.NewReader(body))
	if err != nil {
		return nil, errors.New("the URL is not valid") // err would repeat it
	}
	request.Header = header
	if user := w.url.User; user != nil {
		password, _ := user.Password()
		request.SetBasicAuth(user.Username(), password)
	}
	return request, nil
}

// send uses no http.Client, whose errors have the URL. It ignores the response's body, which may repeat the URL too.
func (w webhook) send(ctx context.Context, m message) error {
	request, err := w.newRequest(ctx, m)
	if err != nil {
		return err
	}
	check := func(address netip.Addr) error { return outbound.CheckAddress("a receiver", address) }
	dialer := &net.Dialer{Timeout: sendTimeout, Control: outbound.Guard(check)}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: dialer.DialContext, TLSHandshakeTimeout: sendTimeout,
		DisableKeepAlives: true, MaxResponseHeaderBytes: maxResponseHeader,
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	hint := ""
	switch status := response.StatusCode; {
	case status/100 == 2:
		return nil
	case status/100 == 3:
		hint = "; redirects are not followed, so give the final URL"
	case w.format == "" && (status == http.StatusBadRequest || status == http.StatusUnsupportedMediaType):
		hint = "; if it expects JSON, put slack+ or json+ before the URL"
	}
	return fmt.Errorf("status %d %s%s", response.StatusCode, http.StatusText(response.StatusCode), hint)
}
