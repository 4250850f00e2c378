package machine

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestASlowExaminationIsAwaitedUnlessTheDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &disk{path: t.TempDir()}
		x, err := d.awaitExamined(surveyTimeout, logTimeout, func() examined {
			<-time.After(2 * surveyTimeout)
			return examined{isRolledBack: true}
		})
		if err != nil || !x.isRolledBack {
			t.Errorf("the result of a slow disk is lost: %v", err)
		}

		thawed := make(chan struct{})
		defer close(thawed)
		_ = d.writes.Do(0, func() error { <-thawed; return nil })
		began := time.Now()
		_, err = d.awaitExamined(surveyTimeout, wholeTableTimeout, func() examined { <-thawed; return examined{} })
		if !isHung(err) || time.Since(began) > 2*surveyTimeout {
			t.Errorf("a hung disk gives %v after %v", err, time.Since(began))
		}
	})
}
