extension Array {
    /// Takes all elements out, gives them to `body` in their order, and keeps the room for the next ones.
    ///
    /// Lists of effects are filled and emptied with each event, and hold one or two. To walk such a list copies each element and destroys it
    /// twice, and to empty it then costs as much again. Here each leaves it for good, from its end: the last waits on the stack.
    @inlinable package mutating func drain(_ body: (Element) -> Void) {
        guard count <= 8 else {
            reverse()
            while let element = popLast() { body(element) }
            return
        }
        guard let last = popLast() else { return }
        drain(body)
        body(last)
    }
}
