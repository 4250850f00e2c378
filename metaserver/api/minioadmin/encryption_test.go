package minioadmin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/internal/minio/minioseal"
	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// The chunks were encrypted with the functions of minio-py.
func TestBothCiphers(t *testing.T) {
	secret, err := access.NewKey("root", "password")
	if err != nil {
		t.Fatal(err)
	}
	for id, chunk := range []string{
		"\x64\x12\x3c\x2e\x76\xfb\xd3\x3d\xbe\x1a\x3e\x54\x1a\x3e\xfb\x0f\x43\x70\x29\xd5",
		"\xa0\xe4\x7f\x14\x0d\x5e\x8f\x54\xc3\xd6\xb2\xa3\x1f\x35\xff\x6b\xff\xfa\xf5\x67",
	} {
		body := fmt.Appendf(nil, "%s%cnnnnnnnn%s", strings.Repeat("s", saltSize), id, chunk)
		r, got := &request{Server: New(nil, nil), Call: Call{Secret: secret, Body: body}, ctx: t.Context()}, false
		if err := r.decode(&got); err != nil || !got {
			t.Errorf("cipher %d: %v, %v", id, got, err)
		}
	}
}

func TestDerivationsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(nil, nil)
		for range maxDerivations {
			s.deriving <- struct{}{}
		}
		ctx, cancel := context.WithCancel(t.Context())
		for range maxQueued {
			go func() {
				if _, err := s.deriveKey(ctx, access.Key{}, nil); !errors.Is(err, context.Canceled) {
					t.Errorf("a derivation has not waited: %v", err)
				}
			}()
		}
		synctest.Wait()
		if _, err := s.deriveKey(ctx, access.Key{}, nil); protocol.KindOf(err) != protocol.Busy {
			t.Errorf("with a full queue: %v", err)
		}
		cancel()
		if synctest.Wait(); s.queued.Load() != 0 {
			t.Errorf("%d calls are still counted", s.queued.Load())
		}
	})
}

// FuzzBody takes its input both for an encrypted body and for the JSON inside one.
func FuzzBody(f *testing.F) {
	f.Add([]byte(`{"secretKey":"password","status":"enabled"}`))
	f.Add([]byte(`{"policies":["readwrite"],"user":"app"}`))
	f.Add([]byte(`{"expiration":"1971-01-01T00:00:00Z","policy":{"Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"}]}}`))
	for _, size := range []int{0, headerSize + tagSize, minioseal.ChunkSize, minioseal.ChunkSize + 1} {
		f.Add(make([]byte, size))
	}
	k := &bodyKey{make([]byte, saltSize), securerandom.Bytes(minioseal.KeySize)}
	f.Fuzz(func(t *testing.T, text []byte) {
		body, err := k.encrypt(text)
		if err != nil {
			t.Fatal(err)
		}
		if plain, err := k.decrypt(body); err != nil || !bytes.Equal(plain, text) {
			t.Fatalf("the round trip fails: %v", err)
		}
		for _, bad := range [][]byte{text, body[:min(len(body)-1, headerSize+minioseal.ChunkSize+tagSize)], append(body, 0)} {
			if _, err := readSalt(bad); err != nil {
				continue
			}
			if _, err := k.decrypt(bad); err == nil {
				t.Fatalf("a damaged body of %d bytes is accepted", len(bad))
			}
		}
		var account serviceAccountBody
		for _, v := range []any{&userBody{}, &attachBody{}, &account} {
			if err := parseJSON(text, v); err != nil && awsquery.AsRefusal(err) == nil {
				t.Fatalf("the error is no refusal: %v", err)
			}
		}
		if q, err := account.toImport(time.Unix(1, 0)); err == nil && (q.GetPolicy() == "") != miniopolicy.IsEmpty(account.Policy) {
			t.Fatalf("the policy %s becomes %q", account.Policy, q.GetPolicy())
		}
	})
}
