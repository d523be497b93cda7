package millrace;

/**
 * A test wants what only a Kafka in its own process has: an object of the broker, a plug-in, tiered storage, an old
 * level of a feature. It is an Error, so that no loop of retries waits it out.
 */
public final class Inside extends Error {
    public Inside(String what) { super(what); }
}
