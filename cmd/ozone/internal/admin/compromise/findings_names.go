package compromise

import (
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

// renaming is an IAM entity that is to get back the name that it had before the thief changed it.
type renaming struct {
	entity  entity
	earlier string
	text    string // of the finding
}

// renamingFindings reports the entities of one kind, such as users, that the thief has renamed, with commands that
// restore their names.
//
// The order of the commands matters, because one entity may now hold the name that another must get back.
func (p *Plan) renamingFindings(kind iam.Kind) []Finding {
	takenNames := nameHolders{}
	var pending []renaming
	for _, current := range p.entities {
		if current.Kind != kind {
			continue
		}
		takenNames.add(current)
		hist := p.trace.histories[current.stableID]
		if hist == nil { // nobody has changed the entity
			continue
		}
		nameChanges := hist.ledgers[settingID{kind: nameSetting}]
		if nameBeforeThief, differs := nameChanges.Earlier(current.Name); differs {
			renamedAgainByOthers := nameChanges.ChangedSince
			text := current.title() + ": changed name" + changedSinceNote(renamedAgainByOthers)
			pending = append(pending, renaming{current, nameBeforeThief, text})
		}
	}
	return orderRenamings(pending, takenNames)
}

// orderRenamings returns findings in an order in which each name is free when its command runs. A renaming gets no
// command if its name stays taken.
func orderRenamings(pending []renaming, names nameHolders) (found []Finding) {
	canRun := func(r renaming) bool { return names.isFreeFor(r.entity, r.earlier) }
	isInCycle := func(r renaming) bool { return r.waitsForItself(pending) }
	for {
		// Prefer a renaming whose name is free. It releases the entity's current name, which may unblock another.
		if i := slices.IndexFunc(pending, canRun); i >= 0 {
			next := &pending[i]
			found = append(found, finding(next.text, names.rename(&next.entity, next.earlier)...))
			pending = slices.Delete(pending, i, i+1)
			continue
		}
		// Every remaining renaming is blocked. Some may block each other, as when two users have swapped names.
		i := slices.IndexFunc(pending, isInCycle)
		if i < 0 {
			break
		}
		next := &pending[i]
		// Break the cycle by giving one entity a temporary name. rename updates the entity within pending, so the next
		// iteration sees that its former name is free.
		commands := names.rename(&next.entity, names.temporaryName(next.entity))
		found = append(found, finding(next.text+"; it needs a temporary name first", commands...))
	}

	for _, blocked := range pending {
		found = append(found, finding(blocked.text+"; another one has its earlier name "+blocked.earlier+" now"))
	}
	return found
}

// waitsForItself reports whether r is part of a cycle of renamings, such as a swap of two names.
//
// A renaming gives an entity its earlier name back, so it must wait until the current holder of that name has been
// renamed. The loop follows this chain from holder to holder, to see whether it leads back to r.
func (r renaming) waitsForItself(pending []renaming) bool {
	wanted := r.earlier
	for range pending { // a cycle has at most len(pending) steps
		hasWantedName := func(other renaming) bool { return strings.EqualFold(other.entity.Name, wanted) }
		i := slices.IndexFunc(pending, hasWantedName)
		if i < 0 {
			return false
		}
		if pending[i].entity.stableID == r.entity.stableID {
			return true
		}
		wanted = pending[i].earlier
	}
	return false
}

// nameHolders maps names to the stable ids of their entities. The names are in lower case, because IAM refuses names
// that differ only in case.
type nameHolders map[string]string

func (h nameHolders) add(e entity) { h[strings.ToLower(e.Name)] = e.stableID }

func (h nameHolders) isFreeFor(e entity, name string) bool {
	holder, isTaken := h[strings.ToLower(name)]
	return !isTaken || holder == e.stableID
}

func (h nameHolders) temporaryName(e entity) string {
	name := "renaming-" + e.stableID
	for !h.isFreeFor(e, name) {
		name += "_"
	}
	return name
}

// rename returns the commands that give e a name, and updates e and h as if the commands had run.
func (h nameHolders) rename(e *entity, name string) []string {
	commands := e.restoreCommands(settingID{kind: nameSetting}, name, e.Name)
	delete(h, strings.ToLower(e.Name))
	e.Name = name
	h.add(*e)
	return commands
}
