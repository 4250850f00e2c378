package record

// bodies6 has the commands of feature level 6, as bodies5 has those of level 5. Only one of them has a new field.
var bodies6 = overlay(bodies5, fields{
	// set_redundancy
	110: {1: nil, 2: overlay(bodies5[110][2], fields{900: nil}), 3: nil},
})
