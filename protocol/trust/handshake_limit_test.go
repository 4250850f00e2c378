package trust_test

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

func TestLongHandshakeIsRefused(t *testing.T) {
	near, far := net.Pipe()
	defer near.Close()
	server := trusttest.Open(t, trusttest.New(t).Issue(trust.Meta)).Accept(far, nil)
	_ = server.SetDeadline(time.Now().Add(time.Minute))
	go func() {
		// Three records of 16 KiB begin a ClientHello that declares 63 KiB.
		record := make([]byte, 5+16<<10)
		copy(record, []byte{22, 3, 1, 0x40, 0, 1, 0, 0xfc, 0})
		for range 3 {
			_, _ = near.Write(record)
		}
	}()
	if _, err := server.Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the server has waited for the rest: %v", err)
	}
}
