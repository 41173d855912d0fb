/// The rules that `simulation.html` adds to the style sheet of `report.html`.
enum SimulationStyle {
    static let text = """
        :root { --bad: #b3123f; } @media (prefers-color-scheme: dark) { :root { --bad: #ff6b8f; } }
        main { max-width: 1080px; padding-top: 18px; }
        h1 { font-size: 28px; margin: 0 0 8px; } .eyebrow { max-width: none; }
        .lead, .outcome { font-size: 16px; line-height: 1.45; max-width: none; margin: 0; }
        #timeline { margin: 12px 0 0; } #timeline .figure-box { margin: 0 0 4px; } #timeline .wide-only svg { max-height: 420px; }
        #timeline .key { font-size: 13px; color: var(--soft); margin: 0; }
        .fill-commit { fill: var(--soft); } .line-commit { stroke: var(--soft); } .fill-failed { fill: var(--bad); }
        .region-failed { fill: var(--ink); fill-opacity: .07; } .outage { fill: var(--bad); fill-opacity: .2; }
        svg .outage-label { fill: var(--bad); } .fault-tick { stroke: var(--ink); stroke-width: 1.5; }
        .gaps { margin: 12px 0 28px; } .gaps td { font-size: 18px; font-weight: 650; padding: 4px 10px; }
        .gaps th { vertical-align: middle; } .gaps th:first-child { padding-left: 0; white-space: normal; }
        .tiles { display: grid; grid-template-columns: repeat(auto-fit, minmax(215px, 1fr)); gap: 10px; margin: 20px 0;
          background: none; border: 0; border-radius: 0; }
        .tile { border: 1px solid var(--line); border-radius: 10px; padding: 16px 20px; }
        details.part { border-top: 1px solid var(--line); margin: 0; padding: 10px 0; }
        details.part > summary { margin: 0; font-size: 16px; } details.part > section { margin: 14px 0 20px; }
        #checks .fairness { grid-template-columns: minmax(0, 34em) 1fr; } #checks .soft { color: var(--soft); font-weight: 400; }
        .bad { color: var(--bad); font-weight: 650; } .open { font-weight: 650; } .found { color: var(--bad); }
        #membership { margin: 24px 0; } #membership h3, #availability h3 { margin-top: 26px; }
        ol { columns: 2; font-size: 14px; padding-left: 2em; } ol li { margin-bottom: 3px; break-inside: avoid; }
        @media (max-width: 760px) { ol { columns: 1; } #checks .fairness { grid-template-columns: 1fr; } .gaps th { white-space: normal; } }
        """
}
