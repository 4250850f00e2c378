package levels

// bodies8 has the commands of feature level 8: first what has changed in those of level 7, then the new one.
var bodies8 = bodies7.with(fields{
	// start_generation
	33: {1100: nil},

	// note_findings
	1120: {1: nil, 2: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: nil}},
})
