------------------------------ MODULE LastCopy ------------------------------
(***************************************************************************)
(* A delete that waits while its file becomes the last one: rule Spare of  *)
(* reclamation.md, for one live block.  Between a drop and its delete,     *)
(* disks lose files or are rolled back, nodes go away for good, and the    *)
(* metadata is restored.                                                   *)
(*                                                                         *)
(* Reclamation.tla shows that no order removes a file which was touched    *)
(* after the drop.  So a file is only "old" or "new" here.  A fault makes  *)
(* its copy suspect at once: no rule can heed a loss that nobody knows of. *)
(***************************************************************************)
EXTENDS Naturals, FiniteSets

CONSTANTS Nodes, R, MaxDrops, MaxFaults, Without

VARIABLES
    file,     \* node -> "none", "old" (below its drop) or "new"
    copy,     \* node -> "none", "suspect" or "trusted"
    owed,     \* nodes that have not acknowledged their drop
    sent,     \* nodes to which a delete order is on its way
    away,     \* nodes that answer no more
    paused,   \* a restore has paused the deletes
    saved,    \* an earlier copy and owed, which may be restored
    drops,
    faults

vars == <<file, copy, owed, sent, away, paused, saved, drops, faults>>

Out(rule) == rule \in Without

Init ==
    /\ file = [n \in Nodes |-> "new"] /\ copy = [n \in Nodes |-> "trusted"]
    /\ owed = {} /\ sent = {} /\ away = {} /\ paused = FALSE
    /\ saved = [copy |-> copy, owed |-> owed] /\ drops = 0 /\ faults = 0

Readable == {n \in Nodes \ away : file[n] # "none"}
Trusted  == {n \in Nodes : copy[n] = "trusted"}
Good     == Trusted \ away

\* The block may need the file of a node that owes a delete.
Needed(n) == n \notin Trusted /\ Cardinality(IF Out("away-is-no-copy") THEN Trusted ELSE Good) < R

Drop(n) ==
    /\ drops < MaxDrops /\ drops' = drops + 1
    /\ n \notin owed /\ Cardinality(Good \ {n}) >= R
    /\ copy' = [copy EXCEPT ![n] = "none"] /\ owed' = owed \cup {n}
    /\ file' = [file EXCEPT ![n] = IF @ = "none" THEN @ ELSE "old"]
    /\ UNCHANGED <<sent, away, paused, saved, faults>>

IsDue(n) == n \in owed \ away /\ ~paused

Order(n) ==
    /\ IsDue(n) /\ (~Needed(n) \/ Out("delete-spares-last"))
    /\ sent' = sent \cup {n}
    /\ UNCHANGED <<file, copy, owed, away, paused, saved, drops, faults>>

Delete(n) ==
    /\ n \in sent \ away /\ sent' = sent \ {n} /\ owed' = owed \ {n}
    /\ file' = [file EXCEPT ![n] = IF @ = "old" THEN "none" ELSE @]
    /\ UNCHANGED <<copy, away, paused, saved, drops, faults>>

Touch(n) ==
    /\ n \in Readable
    /\ file' = [file EXCEPT ![n] = "new"] /\ copy' = [copy EXCEPT ![n] = "trusted"]
    /\ UNCHANGED <<owed, sent, away, paused, saved, drops, faults>>

\* In place of the delete, the node touches its file, or reports that it has none.
Spare(n) ==
    /\ IsDue(n) /\ Needed(n)
    /\ \/ Touch(n)
       \/ /\ file[n] = "none" /\ ~Out("absent-ends-delete")
          /\ owed' = owed \ {n} /\ sent' = sent \ {n}
          /\ UNCHANGED <<file, copy, away, paused, saved, drops, faults>>

\* The inventory also runs while deletes are paused.
Inventory(n) ==
    \/ /\ copy[n] = "suspect" \/ n \notin owed \/ (Needed(n) /\ ~Out("inventory-counts-owed"))
       /\ Touch(n)
    \/ /\ n \notin away /\ copy[n] = "suspect" /\ file[n] = "none"
       /\ copy' = [copy EXCEPT ![n] = "none"]
       /\ UNCHANGED <<file, owed, sent, away, paused, saved, drops, faults>>

\* The operator waits until a block that can be read has a copy.
Resume ==
    /\ paused /\ (Good # {} \/ Readable = {}) /\ paused' = FALSE
    /\ UNCHANGED <<file, copy, owed, sent, away, saved, drops, faults>>

Save ==
    /\ saved' = [copy |-> copy, owed |-> owed]
    /\ UNCHANGED <<file, copy, owed, sent, away, paused, drops, faults>>

Doubted(c) == IF c = "none" THEN c ELSE "suspect"

\* A disk loses the file, or is put back to a state from before the drop.
Damage(n) ==
    /\ \E f \in {"none", "old"} : file' = [file EXCEPT ![n] = f]
    /\ copy' = [copy EXCEPT ![n] = Doubted(@)]
    /\ UNCHANGED <<owed, sent, away, paused, saved, drops>>

GoAway(n) == away' = away \cup {n} /\ UNCHANGED <<file, copy, owed, sent, paused, saved, drops>>

Restore ==
    /\ copy' = [n \in Nodes |-> Doubted(saved.copy[n])] /\ owed' = saved.owed
    /\ sent' = {} /\ paused' = TRUE
    /\ UNCHANGED <<file, away, saved, drops>>

Fault ==
    /\ faults < MaxFaults /\ faults' = faults + 1
    /\ Restore \/ \E n \in Nodes : Damage(n) \/ GoAway(n)

Work == Resume \/ \E n \in Nodes : Order(n) \/ Delete(n) \/ Spare(n) \/ Inventory(n)
Next == Work \/ Save \/ Fault \/ \E n \in Nodes : Drop(n)

\* Each step of Work makes progress, so one condition of fairness is enough.
Spec == Init /\ [][Next]_vars /\ WF_vars(Work)

\* When an order is sent that can remove a file, another node that answers has one.
OrdersSpareLastFile == [][\A n \in sent' \ sent : file[n] = "old" => Readable \ {n} # {}]_vars

\* In the end the deletes run again, and every node that answers has acknowledged its own.
DeletesEnd == <>[](~paused /\ owed \subseteq away)
=============================================================================
