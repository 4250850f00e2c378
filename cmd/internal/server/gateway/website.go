package gateway

import (
	"context"
	"net"
	"net/http"
)

// Websites are served by the gateway's own http.Server, on another listener. So both share every limit.

type websiteListener struct{ net.Listener }

// websiteKey marks the context of a connection to the listener of websites.
type websiteKey struct{}

// contextOf is for http.Server.BaseContext.
func contextOf(base context.Context, l net.Listener) context.Context {
	if _, is := l.(websiteListener); is {
		return context.WithValue(base, websiteKey{}, true)
	}
	return base
}

func isForWebsite(r *http.Request) bool { return r.Context().Value(websiteKey{}) != nil }

// redirectVisitors sends the visitors of websites from plain HTTP to HTTPS, and refuses other clients.
func redirectVisitors(refuse func(http.ResponseWriter, *http.Request, error)) func(http.ResponseWriter, *http.Request, error) {
	return func(w http.ResponseWriter, r *http.Request, err error) {
		if isForWebsite(r) {
			redirectToHTTPS(w, r, err)
		} else {
			refuse(w, r, err)
		}
	}
}

func redirectToHTTPS(w http.ResponseWriter, r *http.Request, _ error) {
	http.Redirect(w, r, "https://"+r.Host+r.URL.RequestURI(), http.StatusSeeOther)
}
