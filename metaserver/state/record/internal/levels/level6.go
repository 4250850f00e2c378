package levels

// bodies6 has the commands of feature level 6. Only one of level 5 has changed, and none is new.
var bodies6 = bodies5.with(fields{
	// set_redundancy
	110: {2: {900: nil}},
})
