// Package top is `millrace top`: the console's overview in a terminal.
//
// Not its job: computing figures and alarms; the broker does.
//
// In: status.Overview from the admin server. Out: a screen that is drawn again and again, or one plain frame.
//
// Invariants:
//
//	T1  No text from the broker steers the terminal: names are chosen by its clients.
//	T2  Figures that could not be renewed are marked as old.
//	T3  The terminal is left as it was found.
package top
