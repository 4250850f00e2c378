package pb

// Weakens reports whether existing data survives fewer failures after the change.
func (x *RedundancyPlan) Weakens() bool { return x.GetSurvivesAfter() < x.GetSurvivesBefore() }
