package levels

// bodies1 has the commands of feature level 1 by their numbers in Command.
var bodies1 = fields{
	// bootstrap
	10: {1: nil, 2: settings1},
	// open_session
	11: {1: nil},
	// close_session
	12: {1: nil, 2: nil, 3: nil, 4: nil},
	// commit
	13: {
		1: call1, 2: nil, 3: nil, 4: precondition1, 5: nil, 6: {1: nil, 2: nil}, 7: nil, 8: nil, 9: nil, 10: blocks1, 11: nil,
		12: claim1,
	},
	// delete
	14: {1: call1, 2: nil, 3: {1: nil, 2: precondition1}},
	// create_upload
	15: {1: call1, 2: nil, 3: nil},
	// append_upload
	16: {1: call1, 2: nil, 3: nil, 4: blocks1, 5: claim1},
	// abort_upload
	17: {1: call1, 2: nil},
	// unreference
	18: {1: {1: version1, 2: nil, 3: nil}},
	// copied
	19: {1: blocks1, 2: claim1},
	// register
	20: {1: nil, 2: nil, 3: nil, 4: {1: nil, 2: nil, 3: nil, 4: nil}, 5: version1, 6: nil},
	// put_meta_member
	21: {1: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil}},
	// remove_meta_member
	22: {1: nil},
	// put_settings
	23: {1: settings1, 2: version1},
	// mark_digest
	24: {},
	// compare_digest
	25: {1: version1, 2: nil, 3: nil},
	// condemn
	26: {1: nil},
	// drop
	27: {1: nodeBlock1},
	// deleted
	28: {1: {1: nodeBlock1, 2: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: version1, 7: nil, 8: nil}}},
	// reap
	29: {1: version1, 2: nil},
	// lost
	30: {1: nodeBlock1},
	// remove_node
	31: {1: nil, 2: nil},
	// clean_node
	32: {1: nil, 2: nil, 3: nil},
	// start_generation
	33: {1: nil, 2: nil},
	// inventory_taken
	34: {1: nil, 2: version1},
	// postpone
	35: {1: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: nil}},
	// retry_now
	36: {1: nil, 2: nil, 3: nil},
	// reindex
	37: {1: nil, 2: nil},
	// put_bucket
	38: {1: nil, 2: nil, 3: version1, 4: nil},
	// undelete
	39: {1: call1, 2: nil, 3: nil, 4: version1, 5: precondition1},
	// empty_trash
	40: {1: {1: nil, 2: nil, 3: version1, 4: nil}, 2: nil},
	// delete_prefix
	41: {1: call1, 2: nil, 3: nil},
	// delete_prefix_step
	42: {1: version1, 2: nil, 3: nil},
	// cancel_prefix_job
	43: {1: version1},
	// change_layout
	45: {1: nil, 2: {1: nil, 2: nil, 3: nil, 4: nil}, 3: nil, 4: nil, 5: nil},
	// set_node_state
	46: {1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil},
	// sweep_step
	47: {1: nil, 2: nil, 3: nil},
	// move_settled
	48: {1: nil},
	// cancel_sweep
	49: {1: nil},
}

// These messages are part of several commands.
var (
	version1      = fields{1: nil, 2: nil}
	call1         = fields{1: nil, 2: nil, 3: nil, 4: version1, 5: version1, 10: nil}
	precondition1 = fields{1: nil, 2: version1}
	blocks1       = fields{1: nil, 2: nil, 3: nil}
	claim1        = fields{1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: nil}
	settings1     = fields{1: nil, 2: nil, 3: nil, 4: nil, 5: nil, 6: nil, 7: nil, 15: nil, 20: nil, 21: nil, 22: nil}
	nodeBlock1    = fields{1: nil, 2: nil, 3: version1}
)
