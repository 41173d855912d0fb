import Primitives
import Testing

@Suite struct TextTableTests {
    @Test func columnsAreAlignedByTheGivenMeasure() {
        var table = TextTable("Name", ">Size", "Note")
        table.add("a", "12345", "")
        table.add(row: ["größer", "1", "x"])
        let widths = table.widths(by: \.count)
        let lines = ([table.header] + table.rows).map { table.aligned($0, to: widths, by: \.count, indent: 1) }
        #expect(lines == [" Name     Size  Note", " a       12345", " größer      1  x"])
        table.widthsMin = [0, 7]
        let bytes = table.widths { $0.utf8.count }
        #expect(bytes == [8, 7, 4])
    }

    @Test func onlyLiteralTitlesCarryTheirAlignment() {
        let table = TextTable([(">name", .left)])
        #expect(table.header == [">name"] && table.alignments == [.left])
    }
}
