package wait

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestCostlyChecksTakeATenthOfTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cost = 70 * time.Millisecond
		var spent time.Duration
		isReached := For(func() bool {
			time.Sleep(cost)
			spent += cost
			return false
		})
		if isReached || spent > Limit/10 || spent < Limit/20 {
			t.Errorf("the checks took %v of %v, and the result is %v", spent, Limit, isReached)
		}
	})
}

func TestOneSlowCheckDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checks, last := 0, time.Now()
		For(func() bool {
			if pause := time.Since(last); pause > usualPause {
				t.Errorf("check %d came after a pause of %v", checks, pause)
			}
			checks++
			if checks == 50 {
				time.Sleep(time.Second)
			}
			last = time.Now()
			return checks == 100
		})
	})
}
