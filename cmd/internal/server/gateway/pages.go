package gateway

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc/connlimit"
)

const (
	// maxPageConns bounds the connections of browsers, and maxPageConnsPerAddress those from one address.
	maxPageConns, maxPageConnsPerAddress = 256, 192
	// pageDrain is how long running requests of browsers may take after the context is done.
	pageDrain = time.Second
)

// ServePages serves browsers until ctx is done, with the certificate and the rules for plain HTTP of a gateway. It uses only
// these fields of cfg, and its logger. Plain HTTP that is not allowed is redirected to HTTPS.
func ServePages(ctx context.Context, listeners []net.Listener, pages http.Handler, cfg Config) error {
	server := newHTTPServer(pages, cfg.S3.Logger)
	connlimit.New(maxPageConns, maxPageConnsPerAddress).Apply(server, refuseInText)
	if cfg.Certificate != nil {
		checkScheme(server, cfg, redirectToHTTPS)
	}
	group, serving := errgroup.WithContext(ctx)
	for _, l := range listeners {
		group.Go(func() error { return serveOn(server, withTLS(l, cfg)) })
	}
	<-serving.Done()
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), pageDrain)
	defer cancel()
	if server.Shutdown(closing) != nil {
		_ = server.Close()
	}
	return group.Wait()
}

func refuseInText(w http.ResponseWriter, _ *http.Request, err error) {
	http.Error(w, protocol.AsError(err).Detail, protocol.KindOf(err).HTTPStatus())
}

func newHTTPServer(handler http.Handler, logger *slog.Logger) *http.Server {
	server := &http.Server{
		Handler: handler, ReadHeaderTimeout: 20 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: maxHeader,
		ErrorLog: slog.NewLogLogger(logger.Handler(), slog.LevelDebug), Protocols: new(http.Protocols),
	}
	// S3 has no HTTP/2, and an upload that ends early must close its connection.
	server.Protocols.SetHTTP1(true)
	return server
}

func serveOn(server *http.Server, l net.Listener) error {
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
