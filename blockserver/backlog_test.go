package blockserver

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPollingAHungDiskIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, admitted := newBacklogs()["status"], 0
		for range 1000 {
			time.Sleep(5 * time.Second)
			if b.enter() == nil {
				admitted++
			}
		}
		if admitted != maxStuck {
			t.Errorf("%d requests wait for the disk", admitted)
		}
		b.leave()
		for range 10 * maxStuck {
			if err := b.enter(); err != nil {
				t.Fatalf("after the disk has responded: %v", err)
			}
		}
	})
}
