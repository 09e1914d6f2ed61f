package conf

// didYouMean returns " (did you mean KEY?)" with the known key that is most similar to name, or ""
// if none is similar enough.
func didYouMean(name string) string {
	if len(name) > 200 { // far longer than any key
		return ""
	}
	best := ""
	distanceToBeat := 1 + len(name)/5 // at most a fifth of the name may differ
	for _, k := range keys {
		if distance := editDistance(name, k.Name, distanceToBeat); distance < distanceToBeat {
			best = k.Name
			distanceToBeat = distance
		}
	}
	if best == "" {
		return ""
	}
	return " (did you mean " + best + "?)"
}

// editDistance returns the Levenshtein distance of a and b, at most limit.
func editDistance(a, b string, limit int) int {
	if len(a)-len(b) >= limit || len(b)-len(a) >= limit {
		return limit
	}
	// The Wagner-Fischer algorithm with a single row: after round i, row[j] is the distance of a[:i] and b[:j].
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := 1; i <= len(a); i++ {
		diagonal := row[0]
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := diagonal
			if a[i-1] != b[j-1] {
				cost++
			}
			diagonal = row[j]
			row[j] = min(cost, row[j]+1, row[j-1]+1) // substitution, deletion, insertion
		}
	}
	return min(row[len(b)], limit)
}
