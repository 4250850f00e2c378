package remote

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net/http"

	"github.com/ashlar/ashlar/internal/pacing/outage"
)

// lasting is an error that a retry cannot fix.
type lasting struct{ error }

func (e lasting) Unwrap() error { return e.error }

func mayPass(err error) bool {
	if r, refused := errors.AsType[*Refusal](err); refused {
		return r.Status >= 500 && r.Status != http.StatusNotImplemented && r.Status != http.StatusInsufficientStorage ||
			r.Status == http.StatusTooManyRequests || r.Code == "RequestTimeout"
	}
	_, lasts := errors.AsType[lasting](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return !lasts && !untrusted && !errors.Is(err, http.ErrSchemeMismatch)
}

// classify marks the error of a request for the budget. A status 503 does not prove an outage if one object was read:
// stores also send it for an object on a dead disk.
func (c call) classify(err error) error {
	if err == nil || !mayPass(err) {
		return outage.Mark(err, outage.Permanent)
	}
	switch status := StatusOf(err); {
	case status == http.StatusTooManyRequests:
		return outage.Mark(err, outage.Outage)
	case status == http.StatusInternalServerError, c.isRead() && c.name != "":
		return outage.Mark(err, outage.Transient)
	case status == http.StatusServiceUnavailable, c.isDone == nil:
		return outage.Mark(err, outage.Outage)
	}
	return outage.Mark(err, outage.OutcomeUnknown)
}

func (c call) isRead() bool {
	return c.method == "" || c.method == http.MethodGet || c.method == http.MethodHead
}

// retry repeats try, which sends c, within the store's budget.
func (s *Store) retry(ctx context.Context, c call, try func() error) error {
	err := s.budget.DoWrite(ctx, func() error { return c.classify(try()) }, func() (bool, error) {
		done, err := c.isDone()
		if err != nil && mayPass(err) && StatusOf(err) != http.StatusInternalServerError {
			return false, outage.Mark(err, outage.Outage)
		}
		return done && err == nil, nil
	})
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// probe repeats the beginning of a request that has succeeded. A download is preferred, because a store may list objects
// while it can read none.
func (s *Store) probe(ctx context.Context) error {
	c := *cmp.Or(s.lastDownload.Load(), s.lastRead.Load(), &call{})
	response, err := s.send(ctx, c)
	if err != nil {
		return c.classify(err)
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, io.LimitReader(response.Body, maxProbeBytes))
	return c.classify(err)
}
