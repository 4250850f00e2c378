package levels

// bodies7 has the commands of feature level 7. Only one of level 6 has changed, and none is new.
var bodies7 = bodies6.with(fields{
	// put_meta_member
	21: {1: {1000: {1: nil, 2: nil, 3: nil}}},
})
