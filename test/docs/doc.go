// Package docs runs what the pages tell people to type.
//
// Not its job: whether prose is true. Links and paths are checked by internal/tidy.
//
// Data in: README.md, CONTRIBUTING.md, docs/*.md, the examples in the help of the two programs, and
// the binaries of this tree. Every fenced block names its language, which says what is done with it:
//
//	sh          run by bash, in the order of the page; every command has to succeed
//	console     the lines behind a $ are run, what is shown below them has to come back: the same
//	            words, other numbers
//	python      run by make compat, where the client is installed; so are the examples' commands
//	yaml        a scenario of loadgen
//	dockerfile  its program is started with its environment, without the container
//	text        nothing to type
//	mermaid     a picture, which internal/tidy draws
//
// Each page has a scratch directory and a broker of its own. The scripts in shims stand before the
// programs on the way there: they are the whole list of what is shortened, moved to another port or
// only checked, each with its reason. given.sh makes what a page takes for granted.
package docs
