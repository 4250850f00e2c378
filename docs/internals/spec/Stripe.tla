------------------------------- MODULE Stripe -------------------------------
(***************************************************************************)
(* Erasure coding: the rules of stripes.md for the code 2+1, on four nodes *)
(* in three zones.  Files vanish, nodes become suspect, a survey computes  *)
(* wrongly, and the metadata is restored.  The bucket returns to copies,   *)
(* the layout changes, and a block loses its object and gains another.     *)
(*                                                                         *)
(* Reclamation.tla shows that late claims and orders are harmless.  So     *)
(* here a file changes together with its record.  The properties look at   *)
(* the files: parity helps only if it is right and the forms fit.          *)
(***************************************************************************)
EXTENDS Naturals, FiniteSets

CONSTANTS MaxLosses, MaxChanges, MaxStripes, Without

Nodes == 1..4
Zones == {{1}, {2}, {3, 4}}
Layouts == {{1, 2, 3}, {1, 2, 4}, {1, 3, 4}}
Surveyor == 1
Data == {"a", "b"}
Parity == "p"
Blocks == Data \cup {Parity}
K == 2
M == 1
R == 2
Q == 2

VARIABLES
    meta,       \* the records of the blocks, and the row of the stripe
    saved,      \* meta in the newest backup, while a restore may still come
    file,       \* file[b][n] is the form of a file, or 0; parity has the number of its stripe
    members,
    wanted,     \* the wanted nodes of the stripe
    suspect,    \* nodes whose inventory is outstanding
    unseen,     \* nodes that have lost files, which the log does not know yet
    count       \* how often things have happened; damage counts losses of files

vars == <<meta, saved, file, members, wanted, suspect, unseen, count>>

Out(rule) == rule \in Without
Zeros == [b \in Blocks |-> 0]
IsFirst(n, nodes) == n \in nodes /\ \A other \in nodes : n <= other

First == [state |-> "none", coded |-> TRUE, used |-> Data, wrong |-> FALSE, piece |-> Zeros, form |-> Zeros,
          copies |-> [b \in Blocks |-> IF b = "a" THEN {1, 2} ELSE IF b = "b" THEN {2, 3} ELSE {}]]

\* Two clients have compressed "a" differently.
Init ==
    /\ meta = First /\ saved = First
    /\ file = [b \in Blocks |-> [n \in Nodes |-> IF n \notin meta.copies[b] THEN 0 ELSE IF b = "a" THEN n ELSE 1]]
    /\ members = Nodes /\ wanted = {1, 2, 3} /\ suspect = {} /\ unseen = {}
    /\ count = [losses |-> 0, damage |-> 0, changes |-> 0, stripes |-> 0]

-----------------------------------------------------------------------------
\* What the log knows.

Trusted == IF Out("suspect-untrusted") THEN members ELSE members \ suspect
TrustedCopies(b) == meta.copies[b] \cap Trusted
PiecesOn(nodes) == {b \in Blocks : meta.piece[b] \in nodes}
Protects == meta.state \in {"sealed", "ending"}
IsWhole == PiecesOn(Trusted \cap wanted) = Blocks
IsSpread == \A zone \in Zones : Cardinality(PiecesOn(zone)) <= M
IsSpent == ~meta.coded \/ meta.used # Data

\* The stripe is worth this many copies, or more.
IsWorth(copies) == Protects /\ Cardinality(PiecesOn(Trusted)) >= K + copies - 1

\* The copies that a block asks for beside its piece.
Asks(b) == IF b \in meta.used /\ ~(meta.state = "sealed" /\ meta.coded) THEN R ELSE 0

\* The record without the copies of the blocks lost on node n.
Forget(m, lost, n) ==
    [m EXCEPT !.copies = [b \in Blocks |-> IF b \in lost THEN m.copies[b] \ {n} ELSE m.copies[b]],
              !.piece = [b \in Blocks |-> IF b \in lost /\ m.piece[b] = n /\ ~Out("lost-ends-piece") THEN 0 ELSE m.piece[b]]]

-----------------------------------------------------------------------------
\* What the disks have.

Has(b, nodes) == \E n \in nodes : file[b][n] # 0
HasForm(b, nodes) == \E n \in nodes : file[b][n] = meta.form[b]

\* Block b can be computed from K others, which are read on the nodes where[other].
Decodes(b, where) ==
    /\ meta.state # "none"
    /\ Cardinality({other \in Blocks \ {b} : HasForm(other, where[other])}) >= K
    /\ b = Parity \/ ~meta.wrong

PiecesAmong(nodes) == [b \in Blocks |-> {meta.piece[b]} \cap nodes]
ReadsCopy(b, nodes) == Has(b, meta.copies[b] \cap nodes)
ReadsStripe(b, nodes) == Protects /\ (HasForm(b, PiecesAmong(nodes)[b]) \/ Decodes(b, PiecesAmong(nodes)))

\* How many nodes that are not suspect must be lost before b is, up to R: by its copies or by its stripe.
RealStrength(b) ==
    LET good == members \ suspect IN
    IF ~ReadsCopy(b, good) /\ ~ReadsStripe(b, good) THEN 0
    ELSE IF (\A n \in good : ReadsCopy(b, good \ {n})) \/ (\A n \in good : ReadsStripe(b, good \ {n})) THEN 2 ELSE 1

-----------------------------------------------------------------------------
\* The leader's work.

\* No restore follows the last fault. Forgetting the backup then spares many states.
SavedAfterFault == IF count.losses + 1 = MaxLosses THEN First ELSE saved

\* A survey and the entry that follows from it.
AddStripe(wrong) ==
    /\ meta.state = "none" /\ ~IsSpent /\ count.stripes < MaxStripes
    /\ wrong => count.losses < MaxLosses
    /\ count' = [count EXCEPT !.stripes = @ + 1, !.losses = IF wrong THEN @ + 1 ELSE @]
    /\ \E x \in meta.copies["a"], y \in meta.copies["b"] :
        /\ file["a"][x] # 0 /\ file["b"][y] # 0
        /\ meta' = [meta EXCEPT !.state = "forming", !.wrong = wrong,
                                !.form = [a |-> file["a"][x], b |-> file["b"][y], p |-> count.stripes + 1]]
    /\ saved' = IF wrong THEN SavedAfterFault ELSE saved
    /\ UNCHANGED <<file, members, wanted, suspect, unseen>>

\* Only the surveyor gets the hash of wrong parity again.
Computes(b, n) == Decodes(b, meta.copies) /\ (b = Parity /\ meta.wrong => n = Surveyor)

CanMake(b, n) ==
    /\ meta.state # "none" /\ meta.piece[b] \notin wanted /\ n \in wanted \ suspect
    /\ IsFirst(n, {free \in wanted : PiecesOn({free}) = {}}) \/ Out("one-piece-per-node")
    /\ IF file[b][n] # 0 THEN file[b][n] = meta.form[b] \/ Out("piece-has-form")
                         ELSE HasForm(b, meta.copies[b]) \/ Computes(b, n)
    /\ (b = Parity /\ meta.copies[b] = {} /\ meta.state = "forming" /\ n = Surveyor) => Out("parity-twice")

\* The order Make and the entry PlacePieces: first parity, a rebuild or a move.
Make(b, n) ==
    /\ CanMake(b, n)
    /\ file' = [file EXCEPT ![b][n] = IF @ = 0 THEN meta.form[b] ELSE @]
    /\ meta' = [meta EXCEPT !.copies[b] = @ \cup {n}, !.piece[b] = n]
    /\ UNCHANGED <<saved, members, wanted, suspect, unseen, count>>

Copy(b, n) ==
    /\ Cardinality(TrustedCopies(b)) < Asks(b) /\ IsFirst(n, (members \ suspect) \ meta.copies[b])
    /\ \E source \in meta.copies[b] : file[b][source] # 0 /\ file' = [file EXCEPT ![b][n] = file[b][source]]
    /\ meta' = [meta EXCEPT !.copies[b] = @ \cup {n}]
    /\ UNCHANGED <<saved, members, wanted, suspect, unseen, count>>

IsBackedUp == count.losses = MaxLosses \/ (saved.piece = meta.piece /\ saved.form = meta.form)

Backup ==
    /\ meta.state = "forming" /\ IsWhole /\ ~IsBackedUp /\ saved' = meta
    /\ UNCHANGED <<meta, file, members, wanted, suspect, unseen, count>>

Seal ==
    /\ meta.state = "forming"
    /\ IsWhole \/ Out("seal-needs-whole")
    /\ IsSpread \/ Out("spread")
    /\ IsBackedUp \/ Out("seal-awaits-backup")
    /\ meta' = [meta EXCEPT !.state = "sealed"]
    /\ UNCHANGED <<saved, file, members, wanted, suspect, unseen, count>>

Drop(b, n) ==
    /\ n \in meta.copies[b] /\ (b \in meta.used \/ meta.state # "none")
    /\ meta.piece[b] # n \/ Out("piece-stays")
    /\ LET sound == meta.state = "sealed" /\ (IsWhole \/ Out("drop-needs-whole"))
       IN Cardinality(TrustedCopies(b) \ {n}) >= (IF sound THEN Asks(b) ELSE R)
    /\ meta' = Forget(meta, {b}, n) /\ file' = [file EXCEPT ![b][n] = 0]
    /\ UNCHANGED <<saved, members, wanted, suspect, unseen, count>>

End ==
    /\ meta.state = "sealed" /\ meta' = [meta EXCEPT !.state = "ending"]
    /\ UNCHANGED <<saved, file, members, wanted, suspect, unseen>>

\* It can neither be completed, nor give a block back.
IsBrokenForming == meta.state = "forming" /\ Cardinality({b \in Blocks : meta.copies[b] # {}}) < K

Dissolve ==
    /\ meta.state # "none"
    /\ (\A b \in meta.used : Cardinality(TrustedCopies(b)) >= R) \/ IsBrokenForming \/ Out("dissolve-guard")
    /\ meta' = [meta EXCEPT !.state = "none", !.wrong = FALSE, !.piece = Zeros, !.form = Zeros, !.copies[Parity] = {}]
    /\ file' = [file EXCEPT ![Parity] = [n \in Nodes |-> 0]]
    /\ UNCHANGED <<saved, members, wanted, suspect, unseen>>

IsStuck == IF IsWhole THEN meta.state = "forming" /\ ~IsSpread ELSE \A b \in Blocks, n \in Nodes : ~CanMake(b, n)

GiveUp ==
    /\ IsSpent \/ meta.state = "ending" \/ (IsStuck /\ ~Out("gives-up"))
    /\ (End \/ Dissolve) /\ UNCHANGED count

Condemn(b) ==
    /\ b \notin meta.used /\ meta.copies[b] # {}
    /\ meta.state = "none" \/ Out("stripe-holds")
    /\ meta' = [meta EXCEPT !.copies[b] = {}] /\ file' = [file EXCEPT ![b] = [n \in Nodes |-> 0]]
    /\ UNCHANGED <<saved, members, wanted, suspect, unseen, count>>

\* Missing files and pieces in another form are lost. Strays are counted, but the parity of an unknown stripe is deleted.
Inventory(n) ==
    /\ IsFirst(n, suspect \cup unseen)
    /\ file' = [file EXCEPT ![Parity][n] = IF @ = meta.form[Parity] THEN @ ELSE 0]
    /\ LET lost == {b \in Blocks : file'[b][n] = 0 \/ (meta.piece[b] = n /\ file[b][n] # meta.form[b])}
           m == Forget(meta, lost, n)
       IN meta' = [m EXCEPT !.copies = [b \in Blocks |-> IF file'[b][n] = 0 THEN m.copies[b] ELSE m.copies[b] \cup {n}]]
    /\ suspect' = suspect \ {n} /\ unseen' = unseen \ {n}
    /\ UNCHANGED <<saved, members, wanted, count>>

Work ==
    \/ AddStripe(FALSE) \/ Backup \/ Seal \/ GiveUp
    \/ \E b \in Blocks, n \in Nodes : Make(b, n) \/ Copy(b, n) \/ Drop(b, n)
    \/ \E b \in Data : Condemn(b)
    \/ \E n \in Nodes : Inventory(n)

-----------------------------------------------------------------------------
\* Clients, operators, and leaders that have been replaced.

\* Changes and faults come after the first survey. Reclamation.tla has those that concern only copies.
Change == count.stripes > 0 /\ count.changes < MaxChanges /\ count' = [count EXCEPT !.changes = @ + 1]

Unreference(b) ==
    /\ Change /\ b \in meta.used /\ meta' = [meta EXCEPT !.used = @ \ {b}]
    /\ UNCHANGED <<saved, file, members, wanted, suspect, unseen>>

\* The client first stores the block on some nodes, in the form 2. A node keeps a good file that it has.
Commit(b, nodes) ==
    /\ b \notin meta.used
    /\ \/ Cardinality(TrustedCopies(b) \cup nodes) >= Q
       \/ IsWorth(Q)
       \/ meta.state = "sealed" /\ Out("commit-by-strength")
    /\ file' = [file EXCEPT ![b] = [n \in Nodes |-> IF n \in nodes /\ file[b][n] = 0 THEN 2 ELSE file[b][n]]]
    /\ meta' = [meta EXCEPT !.used = @ \cup {b}, !.copies[b] = @ \cup nodes]
    /\ UNCHANGED <<saved, members, wanted, suspect, unseen, count>>

SwitchCode ==
    /\ Change /\ meta' = [meta EXCEPT !.coded = ~@]
    /\ UNCHANGED <<saved, file, members, wanted, suspect, unseen>>

ChangeLayout ==
    /\ Change /\ wanted' \in {layout \in Layouts \ {wanted} : layout \subseteq members}
    /\ UNCHANGED <<meta, saved, file, members, suspect, unseen>>

Wipe(blocks, n) == file' = [b \in Blocks |-> IF b \in blocks THEN [file[b] EXCEPT ![n] = 0] ELSE file[b]]

Remove(n) ==
    /\ Change /\ members = Nodes /\ suspect \subseteq {n}
    /\ \A b \in meta.used : n \in meta.copies[b] /\ Asks(b) > 0 => Cardinality(meta.copies[b]) > Q
    /\ (Protects /\ PiecesOn({n}) # {}) => (IsWorth(Q + 1) \/ Out("remove-counts-stripes"))
    /\ (meta.state = "sealed" /\ \E b \in Blocks : n \in meta.copies[b]) => (IsWorth(Q) \/ Out("remove-counts-surplus"))
    /\ members' = members \ {n} /\ wanted' = members'
    /\ meta' = Forget(meta, Blocks, n) /\ Wipe(Blocks, n)
    /\ UNCHANGED <<saved, suspect, unseen>>

-----------------------------------------------------------------------------
\* Faults.

Fault(damage) ==
    /\ count.stripes > 0 /\ count.losses < MaxLosses /\ count' = [count EXCEPT !.losses = @ + 1, !.damage = @ + damage]
    /\ saved' = SavedAfterFault

LoseFile(b, n) ==
    /\ Fault(1) /\ file[b][n] # 0 /\ Wipe({b}, n) /\ unseen' = unseen \cup {n}
    /\ UNCHANGED <<meta, members, wanted, suspect>>

\* The node returns with an empty disk, which Register notices.
RollBack(n) ==
    /\ Fault(1) /\ n \in members /\ Wipe(Blocks, n) /\ suspect' = suspect \cup {n}
    /\ UNCHANGED <<meta, members, wanted, unseen>>

\* Backup.tla shows that the blocks of the newest backup are not condemned.
Restore ==
    /\ Fault(0) /\ \A b \in saved.used \ meta.used : meta.copies[b] # {}
    /\ meta' = saved /\ suspect' = Nodes
    /\ UNCHANGED <<file, members, wanted, unseen>>

Next ==
    \/ Work \/ SwitchCode \/ ChangeLayout \/ Restore \/ AddStripe(TRUE)
    \/ Change /\ (End \/ Dissolve)
    \/ Unreference("a") \/ \E nodes \in {{}, {2, 3}} : nodes \subseteq members \ suspect /\ Commit("a", nodes)
    \/ \E n \in Nodes : Remove(n) \/ RollBack(n) \/ \E b \in Blocks : LoseFile(b, n)

Spec == Init /\ [][Next]_vars /\ WF_vars(Work)

-----------------------------------------------------------------------------
\* After up to M losses, noticed or not, the disks have every used block.
DataSurvives == count.damage <= M => \A b \in meta.used : Has(b, Nodes) \/ Decodes(b, [other \in Blocks |-> Nodes])

\* Coding alone never takes a block off all the nodes on which the newest backup counts it.
BackupFindsBlocks == count.losses + count.changes = 0 => \A b \in Data : Has(b, saved.copies[b])

IsInformed == unseen \subseteq suspect

\* While the log knows of every loss, nothing but a fault weakens a block.
NoStepWeakens ==
    [][(IsInformed /\ count'.losses = count.losses)
        => \A b \in meta.used \cap meta'.used : LET is == RealStrength(b)' IN is = R \/ is >= RealStrength(b)]_vars

CommitHasQuorum ==
    [][(IsInformed /\ count'.losses = count.losses) => \A b \in meta'.used \ meta.used : RealStrength(b)' >= Q]_vars

\* At its seal, the pieces alone give every data block without any one zone.
SealSurvivesZone ==
    [][(IsInformed /\ count'.losses = count.losses /\ meta.state = "forming" /\ meta'.state = "sealed")
        => \A zone \in Zones, b \in Data :
            LET left == PiecesAmong((members \ suspect) \ zone) IN HasForm(b, left[b]) \/ Decodes(b, left)]_vars

IsSettled ==
    /\ suspect = {} /\ unseen = {} /\ \A b \in meta.used : RealStrength(b) = R
    /\ \/ meta.state = "sealed" /\ IsWhole /\ ~IsSpent /\ \A b \in Blocks : meta.copies[b] = {meta.piece[b]}
       \/ /\ meta.state = "none" /\ (IsSpent \/ count.stripes = MaxStripes)
          /\ \A b \in Blocks \ meta.used : ~Has(b, Nodes)

\* The work ends: with a whole stripe and no other copy, or with copies and no parity.
Progress == <>[](IsSettled \/ count.damage > M)
=============================================================================
