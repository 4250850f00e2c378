//go:build scenarios

package repair

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
)

func TestASlowExaminationIsAwaitedUnlessTheDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &disks.Disk{Path: t.TempDir()}
		x, err := awaitExamined(d, disks.SurveyTimeout, logTimeout, func() examined {
			<-time.After(2 * disks.SurveyTimeout)
			return examined{others: []string{"read"}}
		})
		if err != nil || len(x.others) == 0 {
			t.Errorf("the result of a slow disk is lost: %v", err)
		}

		thawed := make(chan struct{})
		defer close(thawed)
		_ = d.Writes.Do(0, func() error { <-thawed; return nil })
		began := time.Now()
		_, err = awaitExamined(d, disks.SurveyTimeout, wholeTableTimeout, func() examined { <-thawed; return examined{} })
		if !disks.IsHung(err) || time.Since(began) > 2*disks.SurveyTimeout {
			t.Errorf("a hung disk gives %v after %v", err, time.Since(began))
		}
	})
}
