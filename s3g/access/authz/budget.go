package authz

import "strings"

// Budget limits the work for the decisions of a request. Those who write a policy also choose the values in
// their requests, and could otherwise keep a processor busy for minutes with each one. When the budget is used up,
// everything is denied. The zero value is a full budget.
type Budget struct{ spent int64 }

// Work is counted in steps of about a nanosecond. Ordinary policies need a few thousand for a decision.
const (
	stepsPerRequest  = 1 << 28
	stepsPerDecision = 1 << 17 // are added, so that requests for many keys have more
	stepsPerValue    = 64      // to look one up or to compare it, apart from its length
	stepsPerMark     = 32      // for each character in a search for a part with ?
)

func (b *Budget) usedUp() bool { return b.spent > stepsPerRequest }

// spend charges the steps, and reports whether they were within the budget.
func (b *Budget) spend(steps int) bool {
	b.spent += int64(steps)
	return !b.usedUp()
}

// budget returns the budget for q.
func (q *Question) budget() *Budget {
	if q.Budget == nil {
		return &q.own
	}
	return q.Budget
}

// withinBudget returns the result of decide, or a denial if statements were skipped because the budget is used up.
func (q *Question) withinBudget(decide func() Decision) Decision {
	b := q.budget()
	if !b.usedUp() {
		// Each decision gets a credit of steps, so that a request with many decisions, such as DeleteObjects, has a
		// larger budget.
		b.spent -= stepsPerDecision
		if d := decide(); !b.usedUp() {
			return d
		}
	}
	return deny("the patterns and conditions of the policies are too much work for this request")
}

// searchSteps estimates the work of matching the expanded pattern p against s, in steps of about a nanosecond.
func searchSteps(p, s string) int {
	switch {
	case strings.Count(p, star) < 2:
		// With at most one *, only the start and the end of s are compared, and the size of policies limits that work.
		return 0
	case strings.Contains(p, questionMark):
		// This is (characters) * (steps per character). For each character, cutThrough shifts up to len(p) bits.
		// So a character has a fixed cost, plus one step for every stepsPerMark bits.
		return (stepsPerValue + len(p) + len(s)) * (stepsPerMark + len(p)/stepsPerMark)
	}
	return stepsPerValue + len(p) + len(s)
}

// match is the function match within the budget.
func (q *Question) match(p, s string) bool { return q.budget().spend(searchSteps(p, s)) && match(p, s) }

// test applies an operator within the budget.
func (q *Question) test(op operator, p, v string) bool {
	return q.budget().spend(stepsPerValue+len(v)+searchSteps(p, v)) && op.test(p, v)
}

// expand returns the pattern with its variables replaced, and charges the work to the budget. It returns false if a
// variable has no value, or if the budget is used up.
func (q *Question) expand(p *pattern) (string, bool) {
	if len(p.vars) == 0 {
		return p.end, true
	}
	if !q.budget().spend(stepsPerValue * len(p.vars)) {
		return "", false
	}
	text, ok := p.expanded(q.ConditionKeys)
	return text, q.budget().spend(len(text)) && ok
}
