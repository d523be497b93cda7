// Package typo finds the name that somebody probably meant.
package typo

// Meant is the known name that is nearest to one that is not known: one letter off, or two from six letters on. Of
// equals it is the first; "" when none is near. Names of one or two letters are near to too much, and get none.
func Meant(name string, known []string) (meant string) {
	most := min(len(name)/3, 2)
	for _, k := range known {
		if max(len(k)-len(name), len(name)-len(k)) > most { // so a huge name costs nothing
			continue
		}
		if d := distance(name, k); d <= most {
			meant, most = k, d-1
		}
	}
	return meant
}

// distance is how many letters to change, add, drop or swap with their neighbour make a into b (optimal string
// alignment, after Damerau 1964).
func distance(a, b string) int {
	before, last := make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}
	for i := range len(a) {
		row := make([]int, len(b)+1)
		row[0] = i + 1
		for j := range len(b) {
			cost := last[j]
			if a[i] != b[j] {
				cost++
			}
			if i > 0 && j > 0 && a[i] == b[j-1] && a[i-1] == b[j] {
				cost = min(cost, before[j-1]+1)
			}
			row[j+1] = min(cost, row[j]+1, last[j+1]+1)
		}
		before, last = last, row
	}
	return last[len(b)]
}
