package client

import (
	"testing"
	"testing/synctest"
	"time"
)

type slowLog struct{}

func (*slowLog) View() { time.Sleep(1) }

func newSlowLog() *slowLog { return &slowLog{} }

func usedByBoth() { time.Sleep(2) }

func TestInFakeTime(t *testing.T) {
	synctest.Test(t, func(*testing.T) {
		time.Sleep(3)
		newSlowLog().View()
		usedByBoth()
	})
	time.Sleep(4)
	usedByBoth()
	<-time.After(5)
}
