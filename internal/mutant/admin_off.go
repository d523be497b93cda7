//go:build !mutants

package mutant

const (
	// AdminOpen: the admin listener serves requests without a credential although it has some.
	AdminOpen = false
	// AdminAnyHost: it serves whatever name a browser has resolved to it.
	AdminAnyHost = false
)
