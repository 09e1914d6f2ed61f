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

// withinBudget returns the result of decide, or a denial if the request exceeds its budget for evaluating policies.
func (q *Question) withinBudget(decide func() Decision) Decision {
	const tooMuchWork = "the patterns and conditions of the policies are too much work for this request"
	budget := q.budget()
	if budget.usedUp() {
		return deny(tooMuchWork)
	}

	// The budget grows with each decision, because a request such as DeleteObjects legitimately needs many.
	budget.credit(stepsPerDecision)
	decision := decide()
	if budget.usedUp() {
		// The budget ran out midway, so decide may have skipped a Deny statement.
		return deny(tooMuchWork)
	}
	return decision
}

// credit makes more steps available.
func (b *Budget) credit(steps int) { b.spent -= int64(steps) }

// searchSteps estimates the work of matching text against a wildcard pattern, in steps of about a nanosecond.
func searchSteps(pattern, text string) int {
	// With at most one *, only the two ends of text are compared. The size limit of policies bounds that work.
	if strings.Count(pattern, star) < 2 {
		return 0
	}

	// What lies between two stars has to be searched for, which takes a fixed overhead plus one step per byte.
	plainSearch := stepsPerValue + len(pattern) + len(text)
	if !strings.Contains(pattern, questionMark) {
		return plainSearch
	}

	// A search with ? is many times slower. For each character of text it updates a bit set, which has up to one bit
	// for each character of the pattern.
	const (
		stepsPerUpdate = 32
		bitsPerStep    = 32
	)
	slowdown := stepsPerUpdate + len(pattern)/bitsPerStep
	return plainSearch * slowdown
}

// match is the function match within the budget.
func (q *Question) match(p, s string) bool { return q.budget().spend(searchSteps(p, s)) && match(p, s) }

// test applies an operator within the budget.
func (q *Question) test(op operator, p, v string) bool {
	return q.budget().spend(stepsPerValue+len(v)+searchSteps(p, v)) && op.test(p, v)
}

// expand returns the text of a pattern with its variables replaced, and charges the work to the budget. It returns
// false if a variable has no value, or if the budget is used up.
func (q *Question) expand(pattern *pattern) (string, bool) {
	if len(pattern.vars) == 0 {
		return pattern.end, true // this field holds the text after the last variable, so here the whole pattern
	}

	// The lookups are charged in advance, and the text once its length is known.
	if !q.budget().spend(stepsPerValue * len(pattern.vars)) {
		return "", false
	}
	text, hasAllValues := pattern.expanded(q.ConditionKeys)
	withinBudget := q.budget().spend(len(text))
	return text, hasAllValues && withinBudget
}
